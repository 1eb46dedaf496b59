"""The checks of test-page.sh, which starts the cluster. They run in order, and later ones use what earlier ones made.

  test-page.py CHROMIUM URL STATE_DIRECTORY SHOTS_DIRECTORY
"""
import itertools
import json
import os
import re
import signal
import subprocess
import sys
import traceback
from pathlib import Path
from urllib.parse import urlencode

import nbd
from browser import Browser
from test_page_mock import MockMonitor, open_url
from fixed_data import fixed_data

chromium, url, state, shots = sys.argv[1:]
LONG = "W" * 255
ODD_NAMES = [LONG, "<img src=x onerror=fail()>", "it's \"$HOME\"  `dog x` \\ *;&#%41+=é!", "--help", "[a,b]"]
serial = itertools.count()


def run(*command, data=b""):
    done = subprocess.run(command, input=data, capture_output=True, timeout=120, check=False)
    assert done.returncode == 0, f"{command}: exit code {done.returncode}: {done.stderr.decode()}"
    return done.stdout.decode()


def dog(words, *more, data=b""):
    return run("dog", *words.split(), *more, data=data)


def equal(found, expected):
    assert found == expected, f"{found!r} instead of {expected!r}"


def each(selector, expression="e.textContent"):
    return page.value(f"[...document.querySelectorAll({json.dumps(selector)})].map(e => {expression})")


def show(view, pattern="Commands", **query):
    page.go(f"#/{view}?{urlencode(query)}")
    page.wait(pattern)


def show_node(prefix, pattern="Commands"):
    show("node", pattern, id=next(n["id"] for n in json.loads(dog("--json node list")) if n["name"].startswith(prefix)))


def activate(selector):
    page.value(f"document.querySelector({json.dumps(selector)}).focus()")
    page.press("Enter")


def check_layout(name):
    """Only tables scroll sideways, and only on a narrow screen."""
    assert not re.search(r"\b(undefined|null|NaN|false)\b|\[object", page.text()), page.text()
    for width, scheme, boxes in ((400, "dark", "html, .card"), (1280, "light", "html, .card, .scroll")):
        if shots:
            os.makedirs(shots, exist_ok=True)
            page.shot(Path(shots, f"{name}-{width}.png"), width, scheme)
        page.resize(width)
        too_wide = [text for text in each(boxes, "e.scrollWidth > e.clientWidth && e.innerText.slice(0, 80)") if text]
        assert not too_wide, f"{name} overflows at {width} px: {too_wide}"


def run_commands(pattern=""):
    """Fills in the placeholders of the view's commands that match, and gives them to a shell."""
    values = {"NAME": f"new{next(serial)}", "TAG": "tag", "SIZE": "16M", "IOPS": "900", "POOL": "fast", "COPIES": "2",
              "CLASS": "ssd", "DOMAIN": "rack", "QUOTA": "2G", "SECONDS": "7200", "DRIVE": f"{state}/work/new-drive"}
    commands = each(".command code", f"[...e.childNodes].map(n => n.data ?? {json.dumps(values)}[n.innerText])")
    lines = [line for line in map("".join, commands) if re.search(pattern, line)]
    assert lines, f"no command matches {pattern!r}: {commands}"
    for line in lines:
        run("sh", "-c", re.sub("^dog vdi (move|alter-copy)", r"\g<0> --no-wait", line))
    return values["NAME"]


def test_the_overview_counts_snapshots_apart():
    dog("vdi create db 100M --pool fast")
    dog("vdi write db", data=fixed_data(1 << 20))
    dog("vdi snapshot db -s monday")
    dog("vdi clone db@monday staging")
    dog("vdi write db", data=fixed_data(2044 << 10))
    for name in (".hidden", *ODD_NAMES):
        dog("vdi create --", name, "4M")
    show("", r"(?s)cluster is healthy.*4 of 4 up.*VDIs\s+7\s+and 1 snapshot\s+Clients can write\s+\d+\.\d [MGT]iB")
    check_layout("overview")


def test_nodes_have_labels_and_drives():
    release = re.escape(dog("--version").split()[1])
    show("nodes", rf"birch\s+[\d.:]+\s+up\s+ssd\s+\S*rack=r2\S*\s+zone auto\s+\w+\s+{release}")
    check_layout("nodes")
    activate("a[title=birch]")
    page.wait(r"(?s)Pools\s+default\s+fast.*/it's a <b>drive\s+used")
    check_layout("node")
    show_node("long")
    check_layout("long-node")


def test_pools_have_domains_and_quotas():
    dog("pool create", "w" * 64, "--failure-domain", "host")
    show("pools", r"(?s)fast\s+(healthy|nearly full)\s+ssd\s+4 nodes\s+rack\s+3 of 3 up\s+3 copies\s+2"
                  r"\s+200.0 MiB of 1.0 GiB\s+2.9 MiB.*www")
    check_layout("pools")
    show("pool", r"(?s)r1\s+ash\s+long-.*r2\s+birch.*r3\s+cedar.*staging", name="fast")
    check_layout("pool")


def test_a_vdi_has_its_clients_holder_space_limits_and_tree():
    dog("vdi limit db --iops 500 --bandwidth 10M")
    dog("vdi acl db allow guest")
    keys = Path(state, "work/guest/keys.psk")
    guest = nbd.NBD()
    guest.set_tls(nbd.TLS_REQUIRE)
    guest.set_tls_username(keys.read_text().split(":")[0])
    guest.set_tls_psk_file(str(keys))
    guest.set_export_name("db?exclusive=host-a")
    guest.connect_unix(f"{state}/node1.sock")
    show("vdi", r"(?s)Locked by\s+holder 'host-a'.*500 IOPS, 10.0 MiB/s.*a local client\s+birch\s+yes", name="db")
    used = "1.9 MiB, 5.9 MiB on the nodes"
    page.wait(used)
    assert used in dog("vdi info db")
    page.wait(r"Served by\s+(ash|birch|cedar|long)")
    equal(each(".branch", "[e.textContent, e.querySelectorAll('.rail').length]"),
          [["db@monday", 1], ["staging", 2], ["db", 1]])
    check_layout("vdi")
    run_commands("unlock|--clear")
    page.wait(r"(?s)Locked by\s+nobody.*Limits\s+none")


def test_odd_names_stay_text_and_have_working_links():
    for name in ODD_NAMES:
        show("vdis", "1 to 1 of 1", search=name)
        activate("td a")
        page.wait("VDI number")
        equal(each("h1", "e.innerText"), [name])
        equal(each("main img"), [])
    show("vdi", name=LONG)
    check_layout("long-vdi")
    show("vdis", "1 to 7 of 7")
    check_layout("vdis")
    for view in ("vdi", "pool", "node", "constructor"):
        show(view, "No such", name="%", id="%")


def test_the_keyboard_searches_and_sorts():
    show("vdis")
    page.press("Tab")
    page.call("Input.insertText", text="STAG")
    page.wait("1 to 1 of 1")
    equal(page.value("[document.activeElement.id, location.hash]"), ["search", "#/vdis?search=STAG"])
    show("vdis", pool="fast")
    for order, names in (("descending", ["db", "staging"]), ("ascending", ["staging", "db"])):
        activate("th [data-query*=used]")
        page.until(f"document.activeElement.parentNode.ariaSort === '{order}'")
        equal(each("td:first-child a"), names)


def test_a_refresh_that_reorders_rows_keeps_focus_selection_and_scroll():
    show("vdis", pool="fast", sort="-size")
    page.resize(400, 300)
    page.value("""window.link = document.querySelector('a[title=staging]');
        window.box = document.querySelector('.scroll');
        link.focus(); getSelection().selectAllChildren(link); box.scrollLeft = 40; scrollTo(0, 60)""")
    dog("vdi resize staging 200M")
    page.wait(r"(?s)staging.*200.0 MiB.*db")
    equal(page.value("[document.activeElement === link, String(getSelection()), box.scrollLeft, scrollY]"),
          [True, "staging", 40, 60])
    page.resize(1280)


def test_commands_are_copied_with_and_without_the_clipboard_api():
    page.call("Browser.grantPermissions", permissions=["clipboardReadWrite", "clipboardSanitizedWrite"])
    page.value("window.board = navigator.clipboard")
    for name in ODD_NAMES[1:3]:
        show("vdi", name=name)
        page.value("document.getElementById('notice').replaceChildren()")
        activate("[data-copy]")
        page.wait("Copied")
        assert name in run("sh", "-c", page.value("board.readText()"))
        page.value("delete Navigator.prototype.clipboard")


def test_the_policy_blocks_inline_scripts_and_markup():
    with open_url(url) as reply:
        policy = reply.headers["content-security-policy"]
    assert "default-src 'none'" in policy and not re.search(r"unsafe|\*|:", policy), policy
    equal(page.value("try { document.createElement('p').innerHTML = '<b>' } catch (e) { e.name }"), "TypeError")
    page.take_errors()


def test_both_colour_schemes_apply():
    for scheme in ("dark", "light"):
        page.use_scheme(scheme)
        red = int(re.search(r"\d+", page.value("getComputedStyle(document.body).backgroundColor"))[0])
        equal(red < 128, scheme == "dark")


def test_dog_accepts_the_commands():
    for name, conversion in zip(ODD_NAMES[2:], ("alter-copy", "move", "alter-copy")):
        show("vdi", name=name)
        run_commands("^dog vdi (?!delete|move|alter-copy)")
        show("vdi", name=f"{name}@tag")
        run_commands()
        show("vdi", name=name)
        run_commands(f"^dog vdi ({conversion}|delete)")
        assert name not in [vdi["name"] for vdi in json.loads(dog("--json vdi list"))]
    show("vdis")
    run_commands()
    show("pools")
    show("pool", name=run_commands())
    run_commands("^dog pool")
    show("pool", name="fast")
    run_commands()
    show("nodes")
    run_commands()
    os.mkdir(f"{state}/work/new-drive")
    show_node("birch")
    run_commands("^dog node (md|info)")
    show_node("long")
    run_commands("node drain")
    page.wait("Cancel the drain")
    run_commands("node undrain")
    dog("cluster wait healthy")


def test_a_move_shows_its_target_and_progress():
    dog("vdi resize", LONG, "16M")
    dog("vdi write", LONG, data=fixed_data(16 << 20))
    dog("node recovery set-throttle --busy 64K --idle 64K")
    dog("vdi move --pool fast --no-wait", LONG)
    show("vdi", r"Pool\s+default\s+→ fast \(\d+ %\)", name=LONG)
    check_layout("moving-vdi")
    dog("node recovery set-throttle --busy none --idle none")


def test_a_dead_node_shows_in_every_view():
    dog("vdi create --pool fast", "x' `dog cluster shutdown` '", "4M")
    os.kill(int(Path(state, "node2.pid").read_text()), signal.SIGKILL)
    show("", r"(?s)cluster has errors.*NODE_DOWN.*cedar.*3 of 4 up.*Degraded VDIs.*degraded: \d of \d copies")
    page.wait("`dog cluster shutdown`")
    assert not any("shutdown" in text for text in each("code"))
    check_layout("degraded-overview")
    show("nodes", r"IOPS\s+cedar\s+\S+\s+down \(grace\)\s+about (10m|[5-9]m\w*) of grace time left")
    check_layout("degraded-nodes")
    show("pools", r"fast\s+degraded\s+ssd\s+4 nodes\s+rack\s+2 of 3 up")
    show("pool", r"(?s)Findings.*FEW_COPIES.*in pool 'fast'", name="fast")
    show("vdi", r"degraded: 2 of 3 copies\s+Cause: ", name="db")
    show("vdis", "degraded: 2 of 3", degraded=1)
    check_layout("degraded-vdis")
    show_node("cedar", r"Drives\s+Unknown")
    check_layout("degraded-node")
    run_commands("cluster grace")
    page.wait(r"about (2h|1h5\dm) of grace")


def test_charts_have_axes_and_gaps():
    noon = 1_767_268_800_000
    points = [[noon + 5000 * i, (3 << 20) + (i % 60 << 14), 1 << 20, 700, 1500 * (i < 600), 1 << 40, 1 << 42]
              for i in range(721) if not 200 < i < 260]
    mock.edits["history"] = lambda real: {**real, "time": points[-1][0], "points": points}
    page.open(mock.url)
    equal(each("[data-key=Throughput] text"), ["0 B/s", "1.0 MiB/s", "2.0 MiB/s", "3.0 MiB/s", "4.0 MiB/s",
                                               "12:00", "12:15", "12:30", "12:45", "13:00", "UTC"])
    [line] = each("[data-key=Latency] path", "e.getAttribute('d')")
    equal(re.findall(r"M(\d+)", line), ["0", "36"])
    equal(re.findall(r"L(\d+)", line)[-1], "83")
    check_layout("charts")


def test_large_lists_come_in_pages():
    mock.edits["nodes"] = lambda real: [{**real[0], "id": str(i), "name": f"node{i}"} for i in range(200)]
    mock.edits["vdis"] = lambda real: {**real, "vdis": 10000, "total": 10000,
                                       "rows": [{**real["rows"][0], "name": f"vm{i}"} for i in range(50)]}
    show("nodes", "1 to 50 of 200")
    activate(".controls button:last-child")
    page.wait("51 to 100 of 200")
    equal(each("td:first-child a"), [f"node{i}" for i in range(50, 100)])
    show("vdis", "1 to 50 of 10000")
    check_layout("many-vdis")


def test_old_data_is_marked():
    mock.edits["status"] = lambda real: {**real, "overdue": True}
    page.wait(r"Unknown\s+The monitor is waiting for nodes to reply. This is the state of 2")
    page.open(url)
    for node in (1, 3):
        os.kill(int(Path(state, f"node{node}.pid").read_text()), signal.SIGKILL)
    show("vdis", r"(?s)has no leader.*staging")
    check_layout("no-leader")
    show_node("ash")
    run_commands("node kill")
    page.wait("No node replies")
    show("", "The cluster is unreachable")
    check_layout("unreachable")


def main():
    tests = [test for name, test in globals().items() if name.startswith("test_")]
    failed = 0
    for test in tests:
        title = test.__name__.removeprefix("test_").replace("_", " ")
        try:
            test()
            equal(page.take_errors(), [])
            print(f"ok    {title}", flush=True)
        except Exception:
            failed += 1
            print(f"FAIL  {title}\n{traceback.format_exc()}", flush=True)
    print(f"\n{len(tests) - failed} passed, {failed} failed")
    return int(failed > 0)


mock = MockMonitor(url)
page = Browser(chromium, url)
try:
    sys.exit(main())
finally:
    page.close()
