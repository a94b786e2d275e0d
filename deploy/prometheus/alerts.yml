# Alerts for DistGear: see docs/operating/monitoring.md#metrics. The targets of one job must belong to one cluster.
groups:
  - name: distgear
    rules:
      - alert: DistGearTargetDown
        # A dead target has no series but up. After a day, the alert's own series remembers whose it is.
        expr: |
          up == 0 and on (job, instance) (
            last_over_time(distgear_build_info[1d]) or last_over_time(ALERTS{alertname="DistGearTargetDown"}[1d])
          )
        for: 2m
        labels: {severity: warning}
        annotations:
          summary: "{{ $labels.instance }} does not respond to scrapes. Check that its process runs."

      - alert: DistGearHubUnreachable
        # A dead hub cannot report a 0, so a job that has lost the series counts too: for a day, and
        # after that for as long as the job has a target.
        expr: |
          max by (job) (distgear_hub_up) == 0
          or max by (job) (
            last_over_time(distgear_hub_up[1d])
            or last_over_time(ALERTS{alertname="DistGearHubUnreachable"}[1d]) and on (job) up
          ) unless max by (job) (distgear_hub_up)
        for: 1m
        labels: {severity: critical}
        annotations:
          summary: "No hub decides. Start the hub; of three hubs, two must run."

      - alert: DistGearLedgerNotWritable
        expr: max by (job) (distgear_ledger_writable) == 0
        for: 1m
        labels: {severity: critical}
        annotations:
          summary: "The ledger accepts no changes. Run distgear doctor; a disk may be full."

      - alert: DistGearStandbyMissing
        expr: max by (job) (distgear_hubs_configured - 1 - distgear_ledger_standbys) > 0
        for: 5m
        labels: {severity: warning}
        annotations:
          summary: "A hub is missing. Start it before another one fails."

      - alert: DistGearStandbyBehind
        expr: max by (job) (distgear_ledger_standby_lag_records > 10000 or distgear_ledger_replicas_behind > 0)
        for: 5m
        labels: {severity: warning}
        annotations:
          summary: "A hub does not keep up with the ledger. Check its disk and network."

      - alert: DistGearHubProblem
        expr: max by (job, hub, kind) (distgear_hub_problems{severity="critical", kind!="backup"}) > 0
        for: 1m
        labels: {severity: critical}
        annotations:
          summary: "Hub {{ $labels.hub }} has a problem of the kind {{ $labels.kind }}. distgear doctor says what to do."

      - alert: DistGearBackupLate
        # The second case is a backup that has not reported since the hubs were restarted.
        expr: |
          min by (job) (distgear_backup_age_seconds) > 60
          or (min by (job) (last_over_time(distgear_backup_age_seconds[7d])) unless min by (job) (distgear_backup_age_seconds))
        for: 2m
        labels: {severity: critical}
        annotations:
          summary: "No continuous backup is current. Check that distgear backup --follow runs, and read its log."

      - alert: DistGearHubWarning
        expr: max by (job, hub, kind) (distgear_hub_problems{severity="warning"}) > 0
        for: 5m
        labels: {severity: warning}
        annotations:
          summary: "Hub {{ $labels.hub }} has a warning of the kind {{ $labels.kind }}. distgear doctor says what to do."

      - alert: DistGearNodeCertificateDue
        # The series exists only while the certificate is due, and has the alert's severity.
        expr: max by (job, node, severity) (distgear_node_certificate_due_timestamp_seconds)
        for: 1m
        annotations:
          summary: "A TLS certificate of {{ $labels.node }} is about to expire. Renew it; distgear doctor says which."

      - alert: DistGearLedgerSlow
        expr: max by (job) (rate(distgear_ledger_sync_duration_seconds_sum[5m]) / rate(distgear_ledger_sync_duration_seconds_count[5m])) > 0.1
        for: 10m
        labels: {severity: warning}
        annotations:
          summary: "Storing a change takes more than 100 ms on average. Check the disks of the hubs."

      - alert: DistGearSessionLapsed
        expr: distgear_node_session_valid == 0
        for: 2m
        labels: {severity: warning}
        annotations:
          summary: "{{ $labels.instance }} has no session and runs no work. Check its connection to the hub."

      - alert: DistGearRunStuck
        # A durable run is on a node only during its rare attempts. The median bridges these, since the
        # node may not be a target.
        expr: |
          sum by (job) (distgear_runs_active{state="stuck"}) > 0
          or max by (job) (quantile_over_time(0.5, distgear_durable_runs_stuck[3m])) > 0
        for: 1m
        labels: {severity: critical}
        annotations:
          summary: "An undo or a step keeps failing, and is tried slowly unless its failure is permanent. Find it with distgear runs list --state stuck."

      - alert: DistGearRunParked
        expr: max by (job) (distgear_durable_runs{state="parked"}) > 0
        for: 5m
        labels: {severity: warning}
        annotations:
          summary: "A durable run waits for an operator. Find it with distgear runs."

      - alert: DistGearRunsNotTaken
        expr: max by (job) (distgear_durable_runs_oldest_ready_seconds) > 60
        for: 10m
        labels: {severity: warning}
        annotations:
          summary: "Durable runs wait for a node. Start one that handles their event."

      - alert: DistGearWorkerMissing
        expr: max by (job, action, labels) (distgear_missing_worker_seconds) > 60
        for: 2m
        labels: {severity: critical}
        annotations:
          summary: "Durable runs wait for a worker of {{ $labels.action }}{{ with $labels.labels }} with {{ . }}{{ end }}. Start one."

      - alert: DistGearEventUnhandled
        expr: max by (job) (distgear_durable_runs_unhandled_events) > 0
        for: 3m
        labels: {severity: critical}
        annotations:
          summary: "Durable runs or schedules wait, and no node handles their event. distgear doctor names it."

      - alert: DistGearRunsStalled
        expr: max by (job) (distgear_durable_runs_standstill_seconds) > 60
        for: 2m
        labels: {severity: critical}
        annotations:
          summary: "A backlog of durable runs does not move. distgear doctor names the event."

      - alert: DistGearArchiveFull
        expr: max by (job) (distgear_archive_full) == 1
        for: 1m
        labels: {severity: critical}
        annotations:
          summary: "The hub refuses new runs and tasks: it has no space for ended ones. Give it more disk, or raise --retain-bytes."

      - alert: DistGearCommandsFailing
        expr: sum by (job, kind) (rate(distgear_commands_total{outcome!="ok"}[5m])) / sum by (job, kind) (rate(distgear_commands_total[5m])) > 0.1
        for: 10m
        labels: {severity: warning}
        annotations:
          summary: "More than a tenth of the commands of {{ $labels.kind }} fail. Read the logs of their nodes."

      - alert: DistGearExecutorBacklog
        expr: max by (job, executor) (distgear_executor_oldest_ready_seconds > 300 unless distgear_executor_paused == 1)
        for: 10m
        labels: {severity: warning}
        annotations:
          summary: "Tasks of {{ $labels.executor }} wait for more than five minutes. Add workers."

      - alert: DistGearActionUnserved
        expr: max by (job, executor) (distgear_executor_unserved unless distgear_executor_paused == 1) == 1
        for: 3m
        labels: {severity: warning}
        annotations:
          summary: "Tasks or schedules of {{ $labels.executor }} wait, and no worker offers their action. distgear doctor names it."

      - alert: DistGearExecutorStalled
        expr: max by (job, executor) (distgear_executor_standstill_seconds) > 60
        for: 2m
        labels: {severity: warning}
        annotations:
          summary: "A backlog of {{ $labels.executor }} does not move. Look for tasks that hang, or add workers."

      - alert: DistGearTaskHung
        expr: max by (job, executor) (distgear_executor_tasks_hung) > 0
        for: 1m
        labels: {severity: warning}
        annotations:
          summary: "Tasks of {{ $labels.executor }} ignore their Timeout and keep their slots. Restart their workers."

      # The second half is for an executor whose first scrape has a failure already.
      - alert: DistGearTaskFailed
        expr: >-
          max by (job, executor) (increase(distgear_executor_tasks_failed_total{durable="true"}[15m])) > 0
          or (max by (job, executor) (distgear_executor_tasks_failed_total{durable="true"}) > 0
          unless max by (job, executor) (last_over_time(distgear_executor_tasks_failed_total{durable="true"}[1h] offset 15m)))
        labels: {severity: warning}
        annotations:
          summary: "Durable tasks of {{ $labels.executor }} have failed permanently. distgear doctor names the latest."

      - alert: DistGearTaskParked
        expr: max by (job, executor) (distgear_executor_tasks{state="parked"}) > 0
        for: 5m
        labels: {severity: warning}
        annotations:
          summary: "A task of {{ $labels.executor }} waits for an operator. Find it with distgear tasks."

  - name: distgear-states
    rules:
      - alert: DistGearStateLockStuck
        expr: max by (job, state, lock) (distgear_state_lock_wait_seconds) > 15
        for: 1m
        labels: {severity: critical}
        annotations:
          summary: "Requests of {{ $labels.state }} hang on {{ $labels.lock }}. distgear doctor names the copy to kill, and the line."

      - alert: DistGearStateCopiesCrashing
        expr: max by (job, state) (distgear_state_repeated_crashes) >= 2
        labels: {severity: critical}
        annotations:
          summary: "Copies of {{ $labels.state }} crash repeatedly. Find them with distgear state copies --ended, and read their output."

      - alert: DistGearStateWithoutCopy
        # A state that was imported, or has rested for a day, is not missed.
        expr: |
          max by (job, state) (distgear_state_serving_copies) == 0
          and max by (job, state) (max_over_time(distgear_state_serving_copies[1d])) > 0
        for: 3m
        labels: {severity: critical}
        annotations:
          summary: "No copy serves {{ $labels.state }}. Start one; distgear state copies --ended shows how the last ones ended."

      - alert: DistGearStateWithoutStandby
        expr: |
          max by (job, state) (distgear_state_standbys) == 0
          and max by (job, state) (distgear_state_serving_copies) > 0
        for: 10m
        labels: {severity: warning}
        annotations:
          summary: "{{ $labels.state }} has no standby. Start another copy before the active one fails."

      - alert: DistGearStateSlow
        # The series has gaps while nothing is written. The median bridges these, and ignores single large commits.
        expr: max by (job, state) (quantile_over_time(0.5, distgear_state_confirmation_seconds[3m])) >= 0.25
        for: 5m
        labels: {severity: warning}
        annotations:
          summary: "Changes of {{ $labels.state }} wait 250 ms or more for the hub. Check the hubs' disks; distgear doctor names the copy."

  # These ranges are long, and change slowly.
  - name: distgear-growth
    interval: 4m
    rules:
      - alert: DistGearStateOnlyGrows
        # The smallest size of a day ignores peaks and garbage. It must rise by 1 % and 1 MiB from each of four days to
        # the next, and from the last until now.
        expr: |
          min by (job, state) (distgear_state_size_bytes)
            > min by (job, state) (min_over_time(distgear_state_size_bytes[1d])) * 1.01 + 2^20
          and min by (job, state) (min_over_time(distgear_state_size_bytes[1d]))
            > min by (job, state) (min_over_time(distgear_state_size_bytes[1d] offset 1d)) * 1.01 + 2^20
          and min by (job, state) (min_over_time(distgear_state_size_bytes[1d] offset 1d))
            > min by (job, state) (min_over_time(distgear_state_size_bytes[1d] offset 2d)) * 1.01 + 2^20
          and min by (job, state) (min_over_time(distgear_state_size_bytes[1d] offset 2d))
            > min by (job, state) (min_over_time(distgear_state_size_bytes[1d] offset 3d)) * 1.01 + 2^20
        for: 1h
        labels: {severity: warning}
        annotations:
          summary: "{{ $labels.state }} has grown on each of the last four days. Look for a collection from which the program never deletes."
