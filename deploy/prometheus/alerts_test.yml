# promtool test rules alerts_test.yml
# Each alert must fire for the job "bad", and not for the job "good".
rule_files: [alerts.yml]
tests:
  - interval: 1m
    input_series:
      - {series: 'up{job="bad",instance="a"}', values: '0+0x30'}
      - {series: 'up{job="good",instance="a"}', values: '1+0x30'}
      - {series: 'distgear_build_info{job="bad",instance="a"}', values: '1'}
      - {series: 'distgear_build_info{job="good",instance="a"}', values: '1+0x30'}
    alert_rule_test:
      - alertname: DistGearTargetDown
        eval_time: 20m
        exp_alerts:
          - exp_labels: {job: bad, severity: warning, instance: a}
            exp_annotations: {summary: "a does not respond to scrapes. Check that its process runs."}

  - interval: 1m
    input_series:
      - {series: 'distgear_hub_up{job="bad"}', values: '0+0x30'}
      - {series: 'distgear_hub_up{job="good"}', values: '1+0x30'}
    alert_rule_test:
      - alertname: DistGearHubUnreachable
        eval_time: 20m
        exp_alerts:
          - exp_labels: {job: bad, severity: critical}
            exp_annotations: {summary: "No hub decides. Start the hub; of three hubs, two must run."}

  # The only hub of "bad" dies for good. That of "good" comes back, and the job "removed" loses its targets.
  - interval: 1m
    input_series:
      - {series: 'up{job="bad",instance="hub"}', values: '1+0x5 0+0x1600'}
      - {series: 'distgear_build_info{job="bad",instance="hub"}', values: '1+0x5 stale'}
      - {series: 'distgear_hub_up{job="bad",instance="hub"}', values: '1+0x5 stale'}
      - {series: 'up{job="good",instance="hub"}', values: '1+0x5 0+0x9 1+0x1600'}
      - {series: 'distgear_build_info{job="good",instance="hub"}', values: '1+0x5 stale _x9 1+0x1600'}
      - {series: 'distgear_hub_up{job="good",instance="hub"}', values: '1+0x5 stale _x9 1+0x1600'}
      - {series: 'up{job="removed",instance="hub"}', values: '1+0x5 stale'}
      - {series: 'distgear_hub_up{job="removed",instance="hub"}', values: '1+0x5 stale'}
      - {series: 'up{job="foreign",instance="a"}', values: '0+0x1600'}
    alert_rule_test:
      - alertname: DistGearHubUnreachable
        eval_time: 20m
        exp_alerts:
          - exp_labels: {job: bad, severity: critical}
            exp_annotations: {summary: "No hub decides. Start the hub; of three hubs, two must run."}
          - exp_labels: {job: removed, severity: critical}
            exp_annotations: {summary: "No hub decides. Start the hub; of three hubs, two must run."}
      - alertname: DistGearHubUnreachable
        eval_time: 26h
        exp_alerts:
          - exp_labels: {job: bad, severity: critical}
            exp_annotations: {summary: "No hub decides. Start the hub; of three hubs, two must run."}
      - alertname: DistGearTargetDown
        eval_time: 26h
        exp_alerts:
          - exp_labels: {job: bad, severity: warning, instance: hub}
            exp_annotations: {summary: "hub does not respond to scrapes. Check that its process runs."}

  - interval: 1m
    input_series:
      - {series: 'distgear_ledger_writable{job="bad"}', values: '0+0x30'}
      - {series: 'distgear_ledger_writable{job="good"}', values: '1+0x30'}
    alert_rule_test:
      - alertname: DistGearLedgerNotWritable
        eval_time: 20m
        exp_alerts:
          - exp_labels: {job: bad, severity: critical}
            exp_annotations: {summary: "The ledger accepts no changes. Run distgear doctor; a disk may be full."}

  - interval: 1m
    input_series:
      - {series: 'distgear_hubs_configured{job="bad"}', values: '3+0x30'}
      - {series: 'distgear_hubs_configured{job="good"}', values: '3+0x30'}
      - {series: 'distgear_ledger_standbys{job="bad"}', values: '1+0x30'}
      - {series: 'distgear_ledger_standbys{job="good"}', values: '2+0x30'}
    alert_rule_test:
      - alertname: DistGearStandbyMissing
        eval_time: 20m
        exp_alerts:
          - exp_labels: {job: bad, severity: warning}
            exp_annotations: {summary: "A hub is missing. Start it before another one fails."}

  - interval: 1m
    input_series:
      - {series: 'distgear_ledger_standby_lag_records{job="bad"}', values: '20000+0x30'}
      - {series: 'distgear_ledger_standby_lag_records{job="good"}', values: '50+0x30'}
    alert_rule_test:
      - alertname: DistGearStandbyBehind
        eval_time: 20m
        exp_alerts:
          - exp_labels: {job: bad, severity: warning}
            exp_annotations: {summary: "A hub does not keep up with the ledger. Check its disk and network."}

  - interval: 1m
    input_series:
      - {series: 'distgear_ledger_sync_duration_seconds_sum{job="bad"}', values: '0+20x30'}
      - {series: 'distgear_ledger_sync_duration_seconds_sum{job="good"}', values: '0+1x30'}
      - {series: 'distgear_ledger_sync_duration_seconds_count{job="bad"}', values: '0+100x30'}
      - {series: 'distgear_ledger_sync_duration_seconds_count{job="good"}', values: '0+100x30'}
    alert_rule_test:
      - alertname: DistGearLedgerSlow
        eval_time: 20m
        exp_alerts:
          - exp_labels: {job: bad, severity: warning}
            exp_annotations: {summary: "Storing a change takes more than 100 ms on average. Check the disks of the hubs."}

  - interval: 1m
    input_series:
      - {series: 'distgear_node_session_valid{job="bad",instance="a"}', values: '0+0x30'}
      - {series: 'distgear_node_session_valid{job="good",instance="a"}', values: '1+0x30'}
    alert_rule_test:
      - alertname: DistGearSessionLapsed
        eval_time: 20m
        exp_alerts:
          - exp_labels: {job: bad, severity: warning, instance: a}
            exp_annotations: {summary: "a has no session and runs no work. Check its connection to the hub."}

  - interval: 1m
    input_series:
      - {series: 'distgear_runs_active{job="bad",state="stuck"}', values: '1+0x30'}
      - {series: 'distgear_runs_active{job="good",state="stuck"}', values: '0+0x30'}
    alert_rule_test:
      - alertname: DistGearRunStuck
        eval_time: 20m
        exp_alerts:
          - exp_labels: {job: bad, severity: critical}
            exp_annotations: {summary: "An undo or a step keeps failing, and is tried slowly unless its failure is permanent. Find it with distgear runs list --state stuck."}

  - interval: 1m
    input_series:
      - {series: 'distgear_durable_runs{job="bad",state="parked"}', values: '1+0x30'}
      - {series: 'distgear_durable_runs{job="good",state="parked"}', values: '0+0x30'}
    alert_rule_test:
      - alertname: DistGearRunParked
        eval_time: 20m
        exp_alerts:
          - exp_labels: {job: bad, severity: warning}
            exp_annotations: {summary: "A durable run waits for an operator. Find it with distgear runs."}

  - interval: 1m
    input_series:
      - {series: 'distgear_durable_runs_oldest_ready_seconds{job="bad"}', values: '0+60x30'}
      - {series: 'distgear_durable_runs_oldest_ready_seconds{job="good"}', values: '1+0x30'}
    alert_rule_test:
      - alertname: DistGearRunsNotTaken
        eval_time: 20m
        exp_alerts:
          - exp_labels: {job: bad, severity: warning}
            exp_annotations: {summary: "Durable runs wait for a node. Start one that handles their event."}

  - interval: 1m
    input_series:
      - {series: 'distgear_commands_total{job="bad",kind="a",outcome="ok"}', values: '0+100x30'}
      - {series: 'distgear_commands_total{job="good",kind="a",outcome="ok"}', values: '0+100x30'}
      - {series: 'distgear_commands_total{job="bad",kind="a",outcome="failed_dirty"}', values: '0+50x30'}
      - {series: 'distgear_commands_total{job="good",kind="a",outcome="failed_dirty"}', values: '0+1x30'}
    alert_rule_test:
      - alertname: DistGearCommandsFailing
        eval_time: 20m
        exp_alerts:
          - exp_labels: {job: bad, severity: warning, kind: a}
            exp_annotations: {summary: "More than a tenth of the commands of a fail. Read the logs of their nodes."}

  - interval: 1m
    input_series:
      - {series: 'distgear_executor_oldest_ready_seconds{job="bad",executor="a"}', values: '400+0x30'}
      - {series: 'distgear_executor_oldest_ready_seconds{job="good",executor="a"}', values: '400+0x30'}
      - {series: 'distgear_executor_paused{job="bad",executor="a"}', values: '0+0x30'}
      - {series: 'distgear_executor_paused{job="good",executor="a"}', values: '1+0x30'}
    alert_rule_test:
      - alertname: DistGearExecutorBacklog
        eval_time: 20m
        exp_alerts:
          - exp_labels: {job: bad, severity: warning, executor: a}
            exp_annotations: {summary: "Tasks of a wait for more than five minutes. Add workers."}

  - interval: 1m
    input_series:
      - {series: 'distgear_executor_tasks{job="bad",executor="a",state="parked"}', values: '1+0x30'}
      - {series: 'distgear_executor_tasks{job="good",executor="a",state="parked"}', values: '0+0x30'}
    alert_rule_test:
      - alertname: DistGearTaskParked
        eval_time: 20m
        exp_alerts:
          - exp_labels: {job: bad, severity: warning, executor: a}
            exp_annotations: {summary: "A task of a waits for an operator. Find it with distgear tasks."}

  # The run of "bad" is on a node at one scrape. That of "good" is stuck for one scrape.
  - interval: 1m
    input_series:
      - {series: 'distgear_durable_runs_stuck{job="bad"}', values: '1+0x19 0 1+0x9'}
      - {series: 'distgear_durable_runs_stuck{job="good"}', values: '0+0x17 1 0+0x11'}
    alert_rule_test:
      - alertname: DistGearRunStuck
        eval_time: 20m
        exp_alerts:
          - exp_labels: {job: bad, severity: critical}
            exp_annotations: {summary: "An undo or a step keeps failing, and is tried slowly unless its failure is permanent. Find it with distgear runs list --state stuck."}

  - interval: 1m
    input_series:
      - {series: 'distgear_missing_worker_seconds{job="bad",action="pay",labels="zone=a"}', values: '0+60x30'}
      - {series: 'distgear_missing_worker_seconds{job="good",action="pay"}', values: '20+0x30'}
    alert_rule_test:
      - alertname: DistGearWorkerMissing
        eval_time: 20m
        exp_alerts:
          - exp_labels: {job: bad, severity: critical, action: pay, labels: "zone=a"}
            exp_annotations: {summary: "Durable runs wait for a worker of pay with zone=a. Start one."}

  - interval: 1m
    input_series:
      - {series: 'distgear_durable_runs_unhandled_events{job="bad"}', values: '1+0x30'}
      - {series: 'distgear_durable_runs_unhandled_events{job="good"}', values: '0+0x18 1 1 0+0x9'}
    alert_rule_test:
      - alertname: DistGearEventUnhandled
        eval_time: 20m
        exp_alerts:
          - exp_labels: {job: bad, severity: critical}
            exp_annotations: {summary: "Durable runs or schedules wait, and no node handles their event. distgear doctor names it."}

  - interval: 1m
    input_series:
      - {series: 'distgear_durable_runs_standstill_seconds{job="bad"}', values: '0+60x30'}
      - {series: 'distgear_durable_runs_standstill_seconds{job="good"}', values: '5+0x30'}
    alert_rule_test:
      - alertname: DistGearRunsStalled
        eval_time: 20m
        exp_alerts:
          - exp_labels: {job: bad, severity: critical}
            exp_annotations: {summary: "A backlog of durable runs does not move. distgear doctor names the event."}

  - interval: 1m
    input_series:
      - {series: 'distgear_archive_full{job="bad"}', values: '1+0x30'}
      - {series: 'distgear_archive_full{job="good"}', values: '0+0x30'}
    alert_rule_test:
      - alertname: DistGearArchiveFull
        eval_time: 20m
        exp_alerts:
          - exp_labels: {job: bad, severity: critical}
            exp_annotations: {summary: "The hub refuses new runs and tasks: it has no space for ended ones. Give it more disk, or raise --retain-bytes."}

  - interval: 1m
    input_series:
      - {series: 'distgear_executor_unserved{job="bad",executor="x"}', values: '1+0x30'}
      - {series: 'distgear_executor_paused{job="bad",executor="x"}', values: '0+0x30'}
      - {series: 'distgear_executor_unserved{job="good",executor="x"}', values: '0+0x30'}
      - {series: 'distgear_executor_unserved{job="good",executor="y"}', values: '1+0x30'}
      - {series: 'distgear_executor_paused{job="good",executor="y"}', values: '1+0x30'}
    alert_rule_test:
      - alertname: DistGearActionUnserved
        eval_time: 20m
        exp_alerts:
          - exp_labels: {job: bad, severity: warning, executor: x}
            exp_annotations: {summary: "Tasks or schedules of x wait, and no worker offers their action. distgear doctor names it."}

  - interval: 1m
    input_series:
      - {series: 'distgear_executor_standstill_seconds{job="bad",executor="x"}', values: '0+60x30'}
      - {series: 'distgear_executor_standstill_seconds{job="good",executor="x"}', values: '5+0x30'}
    alert_rule_test:
      - alertname: DistGearExecutorStalled
        eval_time: 20m
        exp_alerts:
          - exp_labels: {job: bad, severity: warning, executor: x}
            exp_annotations: {summary: "A backlog of x does not move. Look for tasks that hang, or add workers."}

  - interval: 1m
    input_series:
      - {series: 'distgear_executor_tasks_hung{job="bad",executor="x"}', values: '2+0x30'}
      - {series: 'distgear_executor_tasks_hung{job="good",executor="x"}', values: '0+0x30'}
    alert_rule_test:
      - alertname: DistGearTaskHung
        eval_time: 20m
        exp_alerts:
          - exp_labels: {job: bad, severity: warning, executor: x}
            exp_annotations: {summary: "Tasks of x ignore their Timeout and keep their slots. Restart their workers."}

  # The failures of "good" are old, or were returned to their submitter.
  - interval: 1m
    input_series:
      - {series: 'distgear_executor_tasks_failed_total{job="bad",executor="x",durable="true"}', values: '3+0x15 4+0x15'}
      - {series: 'distgear_executor_tasks_failed_total{job="bad",executor="new",durable="true"}', values: '_x15 1+0x15'}
      - {series: 'distgear_executor_tasks_failed_total{job="good",executor="x",durable="true"}', values: '3+0x30'}
      - {series: 'distgear_executor_tasks_failed_total{job="good",executor="y",durable="false"}', values: '0+1x30'}
    alert_rule_test:
      - alertname: DistGearTaskFailed
        eval_time: 20m
        exp_alerts:
          - exp_labels: {job: bad, severity: warning, executor: x}
            exp_annotations: {summary: "Durable tasks of x have failed permanently. distgear doctor names the latest."}
          - exp_labels: {job: bad, severity: warning, executor: new}
            exp_annotations: {summary: "Durable tasks of new have failed permanently. distgear doctor names the latest."}

  # The tests of package hub give real scrapes to the alerts of states. These cases add what takes time.
  # The waits of "good" are for the lease of a dead copy, or have just become long.
  - interval: 1m
    input_series:
      - {series: 'distgear_state_lock_wait_seconds{job="bad",state="x",lock="mu"}', values: '0+60x20'}
      - {series: 'distgear_state_lock_wait_seconds{job="good",state="x",lock="mu"}', values: '9+0x20'}
      - {series: 'distgear_state_lock_wait_seconds{job="good",state="y",lock="mu"}', values: '_x20 20'}
    alert_rule_test:
      - alertname: DistGearStateLockStuck
        eval_time: 20m
        exp_alerts:
          - exp_labels: {job: bad, severity: critical, state: x, lock: mu}
            exp_annotations: {summary: "Requests of x hang on mu. distgear doctor names the copy to kill, and the line."}

  # One replacement has crashed in "good".
  - interval: 1m
    input_series:
      - {series: 'distgear_state_repeated_crashes{job="bad",state="x"}', values: '0+0x18 1 2'}
      - {series: 'distgear_state_repeated_crashes{job="good",state="x"}', values: '0+0x18 1 1'}
    alert_rule_test:
      - alertname: DistGearStateCopiesCrashing
        eval_time: 20m
        exp_alerts:
          - exp_labels: {job: bad, severity: critical, state: x}
            exp_annotations: {summary: "Copies of x crash repeatedly. Find them with distgear state copies --ended, and read their output."}

  # The states of "good" were imported, are between two copies, and were dropped.
  - interval: 1m
    input_series:
      - {series: 'distgear_state_serving_copies{job="bad",state="x"}', values: '2+0x10 0+0x10'}
      - {series: 'distgear_state_serving_copies{job="good",state="imported"}', values: '_x5 0+0x15'}
      - {series: 'distgear_state_serving_copies{job="good",state="deployed"}', values: '1+0x17 0 0 0'}
      - {series: 'distgear_state_serving_copies{job="good",state="dropped"}', values: '1+0x5 0 stale'}
    alert_rule_test:
      - alertname: DistGearStateWithoutCopy
        eval_time: 20m
        exp_alerts:
          - exp_labels: {job: bad, severity: critical, state: x}
            exp_annotations: {summary: "No copy serves x. Start one; distgear state copies --ended shows how the last ones ended."}

  # The states of "good" are in a rolling deploy with its handovers, and have been stopped.
  - interval: 1m
    input_series:
      - {series: 'distgear_state_standbys{job="bad",state="x"}', values: '0+0x20'}
      - {series: 'distgear_state_serving_copies{job="bad",state="x"}', values: '1+0x20'}
      - {series: 'distgear_state_standbys{job="good",state="deployed"}', values: '1+0x8 0+0x4 1 0+0x5'}
      - {series: 'distgear_state_serving_copies{job="good",state="deployed"}', values: '1+0x20'}
      - {series: 'distgear_state_standbys{job="good",state="stopped"}', values: '0+0x20'}
      - {series: 'distgear_state_serving_copies{job="good",state="stopped"}', values: '0+0x20'}
    alert_rule_test:
      - alertname: DistGearStateWithoutStandby
        eval_time: 20m
        exp_alerts:
          - exp_labels: {job: bad, severity: warning, state: x}
            exp_annotations: {summary: "x has no standby. Start another copy before the active one fails."}

  # "bad" writes now and then. The states of "good" have seen a take-over, and one large commit.
  - interval: 1m
    input_series:
      - {series: 'distgear_state_confirmation_seconds{job="bad",state="x"}', values: '_x10 1 stale 1 stale 1 stale 1 stale 1 stale 1'}
      - {series: 'distgear_state_confirmation_seconds{job="good",state="busy"}', values: '0.002+0x14 8 0.002+0x5'}
      - {series: 'distgear_state_confirmation_seconds{job="good",state="idle"}', values: '_x15 8 stale'}
    alert_rule_test:
      - alertname: DistGearStateSlow
        eval_time: 20m
        exp_alerts:
          - exp_labels: {job: bad, severity: warning, state: x}
            exp_annotations: {summary: "Changes of x wait 250 ms or more for the hub. Check the hubs' disks; distgear doctor names the copy."}

  # The hubs of "good" were short of memory for a moment.
  - interval: 1m
    input_series:
      - {series: 'distgear_hub_problems{job="bad",instance="a",hub="h2",kind="damage",severity="critical"}', values: '_x18 1 1 1'}
      - {series: 'distgear_hub_problems{job="bad",instance="b",hub="h2",kind="damage",severity="critical"}', values: '_x18 1 1 1'}
      - {series: 'distgear_hub_problems{job="bad",hub="h3",kind="disk",severity="warning"}', values: '1+0x20'}
      - {series: 'distgear_hub_problems{job="good",hub="h1",kind="memory",severity="warning"}', values: '_x17 1 1 1 1'}
      - {series: 'distgear_hub_problems{job="good",hub="h1",kind="memory",severity="critical"}', values: '_x15 1 stale'}
    alert_rule_test:
      - alertname: DistGearHubProblem
        eval_time: 20m
        exp_alerts:
          - exp_labels: {job: bad, severity: critical, hub: h2, kind: damage}
            exp_annotations: {summary: "Hub h2 has a problem of the kind damage. distgear doctor says what to do."}
      - alertname: DistGearHubWarning
        eval_time: 20m
        exp_alerts:
          - exp_labels: {job: bad, severity: warning, hub: h3, kind: disk}
            exp_annotations: {summary: "Hub h3 has a warning of the kind disk. distgear doctor says what to do."}

  # The node of "good" got its new certificate a moment late.
  - interval: 1m
    input_series:
      - {series: 'distgear_node_certificate_due_timestamp_seconds{job="bad",node="a",of="own",severity="warning"}', values: '9000+0x20'}
      - {series: 'distgear_node_certificate_due_timestamp_seconds{job="bad",node="b",of="authority",severity="critical"}', values: '1500+0x20'}
      - {series: 'distgear_node_certificate_due_timestamp_seconds{job="good",node="a",of="own",severity="warning"}', values: '_x18 1500 stale'}
    alert_rule_test:
      - alertname: DistGearNodeCertificateDue
        eval_time: 20m
        exp_alerts:
          - exp_labels: {job: bad, severity: warning, node: a}
            exp_annotations: {summary: "A TLS certificate of a is about to expire. Renew it; distgear doctor says which."}
          - exp_labels: {job: bad, severity: critical, node: b}
            exp_annotations: {summary: "A TLS certificate of b is about to expire. Renew it; distgear doctor says which."}

  # The backup of "gone" has not reported since its hubs were restarted. One of the two of "good" was given up.
  - interval: 1m
    input_series:
      - {series: 'distgear_backup_age_seconds{job="bad",backup="a"}', values: '0+60x20'}
      - {series: 'distgear_backup_age_seconds{job="gone",backup="a"}', values: '1+0x5 stale'}
      - {series: 'distgear_backup_age_seconds{job="good",backup="a"}', values: '0+60x20'}
      - {series: 'distgear_backup_age_seconds{job="good",backup="b"}', values: '1+0x20'}
    alert_rule_test:
      - alertname: DistGearBackupLate
        eval_time: 20m
        exp_alerts:
          - exp_labels: {job: bad, severity: critical}
            exp_annotations: {summary: "No continuous backup is current. Check that distgear backup --follow runs, and read its log."}
          - exp_labels: {job: gone, severity: critical}
            exp_annotations: {summary: "No continuous backup is current. Check that distgear backup --follow runs, and read its log."}
