# Alerts for Prometheus. `job` must be the name of the job that scrapes the nodes. The rules for pools and
# maintenance need the metrics of shepherd.
groups:
  - name: sheepdog
    rules:
      - alert: SheepdogNodeSilent
        # A node in maintenance is recognised if its target has the IP address that `dog node list` shows.
        expr: >-
          label_replace(up{job="sheepdog"} == 0, "host", "$1", "instance", "(.*):[0-9]+")
          unless on (host)
          label_replace(sheepdog_cluster_node_maintenance_seconds > 0, "host", "$1", "node", "(.*):[0-9]+")
        for: 1m
        labels: {severity: critical}
        annotations:
          summary: 'Node {{ $labels.instance }} is not responding'
          description: 'Check its log and restart it. After the grace time, its data is recovered on the other nodes.'
      - alert: SheepdogNodeDoesNotServe
        expr: sheepdog_serving == 0
        for: 1m
        labels: {severity: critical}
        annotations:
          summary: 'Node {{ $labels.instance }} is running but not serving clients'
          description: 'Its /healthz and `dog node info` give the reason.'
      - alert: SheepdogError
        expr: max by (code, subject) (sheepdog_finding{severity="error"}) > 0
        for: 1m
        labels: {severity: critical}
        annotations:
          summary: '{{ $labels.code }} {{ $labels.subject }}'
          description: 'Run `dog cluster check` for details and advice.'
      - alert: SheepdogWarning
        expr: max by (code, subject) (sheepdog_finding{severity="warning"}) > 0
        for: 30m
        labels: {severity: warning}
        annotations:
          summary: '{{ $labels.code }} {{ $labels.subject }}'
          description: 'Run `dog cluster check` for details and advice.'
      - alert: SheepdogDriveFailed
        expr: max by (code, subject) (sheepdog_finding{code=~"DISK_FAILED|DISK_REFUSED", severity="warning"}) > 0
        for: 1m
        labels: {severity: warning}
        annotations:
          summary: 'Node {{ $labels.subject }} has a failed, missing or refused data drive'
          description: '`dog cluster check` names the drive. Run `dog drive replace`, or `dog drive remove`.'
      - alert: SheepdogMirrorLags
        expr: min by (job, mirror) (sheepdog_mirror_lag_seconds) > max by (job, mirror) (sheepdog_mirror_max_lag_seconds)
        for: 1m
        labels: {severity: warning}
        annotations:
          summary: 'Mirror {{ $labels.mirror }} lags by {{ $value | humanizeDuration }}'
          description: 'A failover would lose the writes of that time. `dog mirror status` gives the reason.'
      - alert: SheepdogScheduleMissed
        expr: max by (job, schedule) (sheepdog_schedule_missed_runs) > 0
        for: 1m
        labels: {severity: warning}
        annotations:
          summary: 'Schedule {{ $labels.schedule }} has missed a run'
          description: '`dog schedule list` shows the reason and the last complete run.'
      - alert: SheepdogFillsUp
        expr: predict_linear(sheepdog_space_free_bytes[6h], 3 * 86400) < 0 and sheepdog_space_free_bytes < 0.3 * sheepdog_space_bytes
        for: 1h
        labels: {severity: warning}
        annotations:
          summary: 'Node {{ $labels.instance }} will run out of space within three days'
          description: 'Add a node or a drive, or delete or trim VDIs.'
      - alert: SheepdogPoolFillsUp
        expr: >-
          sheepdog_cluster_pool_writable_bytes < 0.15 * sheepdog_cluster_pool_capacity_bytes
          or (sheepdog_cluster_pool_writable_bytes < 0.3 * sheepdog_cluster_pool_capacity_bytes
              and predict_linear(sheepdog_cluster_pool_writable_bytes[6h], 3 * 86400) < 0)
        for: 15m
        labels: {severity: warning}
        annotations:
          summary: 'Clients can write only {{ $value | humanize1024 }}B more in pool {{ $labels.pool }}'
          description: 'Add a node or a drive to the pool, or move VDIs out with `dog vdi move VDI --pool POOL`.'
      - alert: SheepdogPoolNearQuota
        expr: sheepdog_cluster_pool_provisioned_bytes > 0.9 * sheepdog_cluster_pool_quota_bytes
        for: 15m
        labels: {severity: warning}
        annotations:
          summary: 'Pool {{ $labels.pool }} has provisioned more than 90 % of its quota'
          description: 'Delete VDIs, or raise the quota with `dog pool set POOL --quota SIZE`.'
      - alert: SheepdogDataLost
        expr: increase(sheepdog_lost_blocks_total[1h]) > 0
        labels: {severity: critical}
        annotations:
          summary: 'Node {{ $labels.instance }} found damaged blocks that have no good copy'
          description: 'The node log names the objects. Restore the affected VDIs from a backup, then run `dog vdi check VDI`.'
      - alert: SheepdogDiskDamages
        expr: increase(sheepdog_damaged_blocks_total[1d]) > 0
        labels: {severity: warning}
        annotations:
          summary: 'A drive of node {{ $labels.instance }} returns damaged blocks'
          description: 'The blocks are repaired from other nodes. Replace the drive before more blocks fail.'
      - alert: SheepdogSlowNode
        expr: max by (code, subject) (sheepdog_finding{severity="warning", code=~"NODE_SLOW|NODE_FLAPPING|LINK_SLOW|LINK_CUT"}) > 0
        labels: {severity: warning}
        annotations:
          summary: 'Node {{ $labels.subject }} is slow or flapping'
          description: '`dog cluster check` names the drive or link, and says whether writes still wait for the node.'
      - alert: SheepdogSlowSyncs
        expr: histogram_quantile(0.99, rate(sheepdog_disk_sync_seconds_bucket[10m])) > 0.5
        for: 10m
        labels: {severity: warning}
        annotations:
          summary: 'Drive sync latency (p99) on node {{ $labels.instance }} is above 0.5 s'
          description: 'Writes wait for their slowest copy. Check the drives and the load of this machine.'
      - alert: SheepdogSlowRequests
        expr: histogram_quantile(0.99, sum by (op, le) (rate(sheepdog_request_seconds_bucket[10m]))) > 1
        for: 10m
        labels: {severity: warning}
        annotations:
          summary: 'Latency (p99) of {{ $labels.op }} requests is above 1 s'
          description: 'Check the dashboard for slow drive syncs, exhausted memory or recovery.'
