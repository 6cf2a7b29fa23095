# Alerts for distcloud. reference/monitoring.md in the manual says what each means.
#
# Every hint server exports the whole cluster. "without (instance)" counts each figure once, however many are scraped.
groups:
  - name: distcloud
    rules:
      - alert: DistcloudCritical
        expr: max without (instance) (distcloud_problem{severity="critical"})
        for: 1m
        labels: {severity: critical}
        annotations:
          summary: 'Guests wait or get errors: {{ $labels.code }} {{ $labels.culprit }}'
          description: 'distcloud status has the details. To do: {{ $labels.remedy }}'

      - alert: DistcloudDegraded
        expr: max without (instance) (distcloud_problem{severity="error"})
        for: 5m
        labels: {severity: warning}
        annotations:
          summary: 'The cluster is degraded: {{ $labels.code }} {{ $labels.culprit }}'
          description: 'distcloud status has the details. To do: {{ $labels.remedy }}'

      - alert: DistcloudProjectAtQuota
        expr: max without (instance) (distcloud_problem{code="project-full"})
        for: 1m
        labels: {severity: critical}
        annotations:
          summary: Project {{ $labels.culprit }} is at its quota, so its guests pause.
          description: 'To do: {{ $labels.remedy }}'

      - alert: DistcloudClassFull
        expr: max without (instance) (distcloud_problem{code="class-full"})
        for: 1m
        labels: {severity: critical}
        annotations:
          summary: A disk class is full or nearly so at {{ $labels.culprit }}, so its guests may pause.
          description: 'To do: {{ $labels.remedy }}'

      # Without those that have an alert of their own, and those that only describe the cluster's layout.
      - alert: DistcloudWarning
        expr: |
          max without (instance) (distcloud_problem{severity="warning",
            code!~"project-full|votes-no-spare|link-slow|clock-skew|backup-failed|backup-no-space|backup-old",
            code!~"class-full|votes-even|votes-in-one-site|sites-empty|sites-empty-old"})
        for: 15m
        labels: {severity: warning}
        annotations:
          summary: 'Needs attention: {{ $labels.code }} {{ $labels.culprit }}'
          description: 'distcloud status has the details. To do: {{ $labels.remedy }}'

      - alert: DistcloudNoLeader
        expr: max without (instance) (distcloud_has_leader) == 0
        for: 1m
        labels: {severity: critical}
        annotations:
          summary: No hint server hears a leader, so programs wait.
          description: Start the missing hint servers, or repair the network between them.

      - alert: DistcloudOneFailureFromStall
        expr: |
          (max without (instance) (distcloud_votes_spare) == 0 and max without (instance) (distcloud_votes) > 1)
          or (max without (instance) (distcloud_replicas_reachable) == 2
              unless max without (instance) (distcloud_replicas_wanted) == 2)
        for: 5m
        labels: {severity: warning}
        annotations:
          summary: One more failure stops writes.
          description: Stop no other server. distcloud status names the server that is missing.

      - alert: DistcloudSingleCopy
        expr: |
          max without (instance) (distcloud_replicas_reachable) < 2
          unless max without (instance) (distcloud_replicas_reachable == distcloud_replicas_wanted)
        for: 1m
        labels: {severity: critical}
        annotations:
          summary: Some data has at most one reachable copy, and cannot be flushed.
          description: Bring back the core servers that distcloud status names. Format none of them.

      - alert: DistcloudOneSiteAlone
        expr: max without (instance) (distcloud_files_alone) > 0
        for: 1m
        labels: {severity: critical}
        annotations:
          summary: Some confirmed writes are in one site only.
          description: Bring back the site or the core server that distcloud status names. Stop nothing in the other site.

      - alert: DistcloudVoteLags
        expr: max without (instance) (distcloud_vote_lags) == 1
        for: 5m
        labels: {severity: warning}
        annotations:
          summary: The vote of hint server {{ $labels.server }} in {{ $labels.site }} does not count.
          description: Check its disk. Stop no other hint server meanwhile.

      - alert: DistcloudSlowDisk
        expr: |
          max without (instance) (
            sum without (op) (rate(distcloud_disk_duration_seconds_sum[5m]))
            / sum without (op) (rate(distcloud_disk_duration_seconds_count[5m]))) > 0.1
          or max without (instance) (distcloud_disk_oldest_operation_seconds) > 5
        for: 5m
        labels: {severity: warning}
        annotations:
          summary: The disk of {{ $labels.kind }} server {{ $labels.server }} in {{ $labels.site }} is slow.
          description: Check the disk and the kernel's log there.

      - alert: DistcloudSlowLink
        expr: |
          max without (instance) (distcloud_link_round_trip_seconds)
          > 2 * min without (instance) (quantile_over_time(0.1, distcloud_link_round_trip_seconds[1d])) + 0.02
        for: 5m
        labels: {severity: warning}
        annotations:
          summary: The round trip from {{ $labels.from }} to {{ $labels.to }} is {{ $value | humanizeDuration }}.
          description: That is more than twice as long as usual, and flushes slow down with it. Check routes and load.

      - alert: DistcloudSpaceRunsOut
        expr: |
          max without (instance) (
            predict_linear(distcloud_space_free_bytes[1d], 7 * 86400)
            and last_over_time(distcloud_space_free_bytes[12h] offset 12h)) < 0
          or max without (instance) (distcloud_space_free_bytes / distcloud_space_size_bytes) < 0.05
        for: 1h
        labels: {severity: warning}
        annotations:
          summary: Core server {{ $labels.server }} in {{ $labels.site }} has space for less than a week.
          description: Add space or core servers in that site, or delete files and run distcloud trash purge.

      - alert: DistcloudBackupOld
        expr: max without (instance) (distcloud_backup_overdue + distcloud_backup_failed) > 0
        for: 15m
        labels: {severity: warning}
        annotations:
          summary: The backup of the catalog on {{ $labels.kind }} server {{ $labels.server }} is old, or cannot be written.
          description: distcloud status names the remedy. A restore would lose the names of newer files.

      - alert: DistcloudClockSkew
        expr: min without (instance) (abs(distcloud_server_clock_offset_seconds)) > 5
        for: 5m
        labels: {severity: warning}
        annotations:
          summary: The clock of {{ $labels.kind }} server {{ $labels.server }} is off by {{ $value | humanizeDuration }}.
          description: Let NTP set it. Files that are written there get wrong times.
