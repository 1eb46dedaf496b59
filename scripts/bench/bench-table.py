#!/usr/bin/env python3
"""Medians and ratios of scripts/bench.sh's measurements, as a Markdown table and as JSON.

    bench-table.py MEASUREMENTS.tsv [RESULT.json [FLUSHED.jsonl]]

One measurement a line: round, row, server, IOPS, MB/s, median and 99th percentile of the completion latency in microseconds.
FLUSHED.jsonl has the measurements of bench-flushed.sh.
"""
import json
import math
import os
import platform
import statistics
import sys

ROW_NAMES = {
    'randread': '4 KB random read', 'randwrite': '4 KB random write',
    'seqread': '1 MB sequential read', 'seqwrite': '1 MB sequential write', 'fill': 'a new disk filled',
}
# Which server is held against which, in this order where both were measured.
RATIOS = [('sheep1', 'qemu-nbd'), ('sheep1', 'nbdkit'), ('sheep3', 'qemu-nbd'), ('sheep3', 'nbdkit'),
          ('extent1', 'sheep1'), ('extent3', 'sheep3')]
# Builds that are compared round by round.
PAIRS = [('sheep1', 'old1'), ('sheep3', 'old3')]
SERVER_NAMES = {
    'qemu-direct': 'qemu-nbd, `cache=none`', 'sheep1': 'File store, 1 copy', 'sheep3': 'File store, 3 copies',
    'extent1': 'Extent store, 1 copy', 'extent3': 'Extent store, 3 copies',
    'secure3': 'Extent store, 3 copies, keys',
}
# Of the rows with flushes: key, heading, format.
FLUSHED_COLUMNS = [
    ('iops', 'Writes/s', ',.0f'), ('write_p99_ms', 'p99, ms', ',.1f'), ('write_max_ms', 'Max, ms', ',.0f'),
    ('flush_max_ms', 'Max flush, ms', ',.0f'), ('cpu_us', 'CPU, µs', ',.0f'), ('amplification', 'Drive bytes', '.2f'),
    ('syncs', 'Syncs', '.3f'), ('memory_mb', 'Memory, MB', ',.0f'), ('restart_mb', 'Restart, MB', ',.0f'),
]


def cpu_model():
    for line in open('/proc/cpuinfo'):
        if line.startswith('model name'):
            return line.split(':', 1)[1].strip()
    return platform.machine()


def pair_ratio(new, old):
    """The geometric mean of the rounds' ratios, and two standard errors to either side."""
    logs = [math.log(a[0] / b[0]) for a, b in zip(new, old)]
    mean = statistics.fmean(logs)
    if len(logs) < 3:
        return f'{math.exp(mean):.2f}'
    doubt = 2 * statistics.stdev(logs) / math.sqrt(len(logs))
    return f'{math.exp(mean):.2f} ({math.exp(mean - doubt):.2f} to {math.exp(mean + doubt):.2f})'


def print_table(table, labels=1):
    widths = [max(len(line[i]) for line in table) for i in range(len(table[0]))]

    def show(line):
        print('| ' + ' | '.join(c.ljust(w) if i < labels else c.rjust(w) for i, (c, w) in enumerate(zip(line, widths))) + ' |')

    show(table[0])
    print('|' + '|'.join('-' * (w + 2) if i < labels else '-' * (w + 1) + ':' for i, w in enumerate(widths)) + '|')
    for line in table[1:]:
        show(line)


def flushed_figures(m):
    """The columns for one measurement. None: not measured."""
    def per(key, divisor):
        return None if m[key] is None else m[key] / divisor

    load = m['load']
    return load | {
        'iops': load['writes'] / load['seconds'], 'cpu_us': per('cpu_us', load['writes']),
        'amplification': per('drive_bytes', load['bytes'] * m['copies']), 'syncs': per('drive_flushes', load['writes']),
        'memory_mb': per('peak_kb', 1024), 'restart_mb': per('restart_bytes', 1 << 20),
    }


def read_flushed(path):
    """For each row and server: the worst of the rounds' maximum latencies, and the medians of the other columns."""
    cells = {}
    for m in map(json.loads, open(path)):
        cells.setdefault((m['row'], m['server']), []).append(m)
    results = []
    for (row, server), measured in cells.items():
        result = {'row': row, 'server': server, 'measured': measured}
        for key, _, _ in FLUSHED_COLUMNS:
            values = [flushed_figures(m)[key] for m in measured]
            result[key] = None if None in values else max(values) if '_max_' in key else statistics.median(values)
        results.append(result)
    return results


def print_flushed(results):
    table, previous = [['Workload', 'Server'] + [heading for _, heading, _ in FLUSHED_COLUMNS]], None
    for result in results:
        kind, depth = result['row'].split('-')
        name = '1 MB overwrite' if kind == 'overwrite' else f'4 KB over {kind.removeprefix("flushed")} GB'
        name += f'{", thin" if result["measured"][0]["thin"] else ""}, depth {depth}'
        table.append(['' if name == previous else name, SERVER_NAMES.get(result['server'], result['server'])] +
                     ['' if result[key] is None else format(result[key], form) for key, _, form in FLUSHED_COLUMNS])
        previous = name
    print_table(table, labels=2)
    print('\nA flush per 32 writes. CPU and syncs: of all nodes, per write. Drive bytes: per byte and copy.\n')


def main():
    flushed = read_flushed(sys.argv[3]) if len(sys.argv) > 3 else []
    rows, servers, cells = [], [], {}
    for line in open(sys.argv[1]):
        _, row, server, *numbers = line.rstrip('\n').split('\t')
        if row not in rows:
            rows.append(row)
        if server not in servers:
            servers.append(server)
        cells.setdefault((row, server), []).append([float(n) for n in numbers])

    def value(row, server):
        """What the row is about: MB/s for sequential rows, IOPS for the others."""
        return statistics.median(m[1 if row.startswith(('seq', 'fill')) else 0] for m in cells[row, server])

    ratios = [(a, b) for a, b in RATIOS if a in servers and b in servers]
    sockets, size, seconds = (os.environ.get('BENCH_' + k, '?') for k in ('SOCKETS', 'SIZE', 'SECONDS'))
    rounds = max(map(len, [*cells.values(), *(result['measured'] for result in flushed)]))
    machine = f'{os.cpu_count()} x {cpu_model()}, Linux {platform.release()}'
    print(f'\n{machine}; {sockets} sockets; {size} MB filled; medians of {rounds} x {seconds} s\n')

    if flushed:
        print_flushed(flushed)

    header = ['', 'depth'] + servers + [f'{a} / {b}' for a, b in ratios]
    table = [header]
    for row in rows:
        kind, depth = row.split('-')
        unit = 'MB/s' if row.startswith(('seq', 'fill')) else 'IOPS'
        line = [f'{ROW_NAMES[kind]} ({unit})', depth] + [f'{value(row, s):,.0f}' for s in servers]
        line += [f'{value(row, a) / value(row, b):.2f}' for a, b in ratios]
        table.append(line)
    if rows:
        print_table(table)

    pairs = [(a, b) for a, b in PAIRS if a in servers and b in servers]
    if pairs:
        print('\nround by round, the mean ratio (two standard errors to either side):')
        for row in rows:
            print(f'  {row:<13} ' + '   '.join(f'{a} / {b} {pair_ratio(cells[row, a], cells[row, b])}' for a, b in pairs))

    if rows:
        print('\nlatency, median / 99th percentile (us):')
    for row in rows:
        parts = [f'{s} {statistics.median(m[2] for m in cells[row, s]):.0f} / {statistics.median(m[3] for m in cells[row, s]):.0f}'
                 for s in servers]
        print(f'  {row:<13} ' + '   '.join(parts))

    memory = {}
    for line in os.environ.get('BENCH_MEMORY', '').splitlines():
        server, idle, peak = line.split()
        memory[server] = {'idle_kb': int(idle), 'peak_kb': int(peak)}
    if memory:
        print('\nresident memory of one sheep (the largest):')
        for server, m in sorted(memory.items()):
            print(f'  {server}: idle {m["idle_kb"] / 1024:.1f} MB, most under this load {m["peak_kb"] / 1024:.1f} MB')

    if len(sys.argv) > 2 and sys.argv[2]:
        result = {
            'machine': machine, 'sockets': sockets, 'size_mb': int(size), 'seconds': float(seconds), 'rounds': rounds, 'memory': memory,
            'rows': [{'row': row, 'server': s, 'iops': statistics.median(m[0] for m in cells[row, s]),
                      'mb_per_s': statistics.median(m[1] for m in cells[row, s]),
                      'latency_us': {'median': statistics.median(m[2] for m in cells[row, s]),
                                     'p99': statistics.median(m[3] for m in cells[row, s])},
                      'measured': cells[row, s]} for row in rows for s in servers],
            'flushed': flushed,
            'ratios': [{'row': row, 'of': a, 'to': b, 'ratio': value(row, a) / value(row, b)} for row in rows for a, b in ratios],
        }
        with open(sys.argv[2], 'w') as out:
            json.dump(result, out, indent=1)


main()
