# promtool test rules growth_test.yml
# Like alerts_test.yml, whose steps of a minute would take too long for days.
rule_files: [alerts.yml]
evaluation_interval: 1h
tests:
  # The states of "good" fill for two days, have daily peaks, and gain a few bytes.
  - interval: 1h
    input_series:
      - {series: 'distgear_state_size_bytes{job="bad",state="x"}', values: '0+1000000x100'}
      - {series: 'distgear_state_size_bytes{job="good",state="filled"}', values: '0+10000000x48 480000000+0x52'}
      - {series: 'distgear_state_size_bytes{job="good",state="peaks"}', values: '0+10000000x23 0+10000000x23 0+10000000x23 0+10000000x23 0+10000000x23'}
      - {series: 'distgear_state_size_bytes{job="good",state="few"}', values: '0+1000x100'}
    alert_rule_test:
      - alertname: DistGearStateOnlyGrows
        eval_time: 80h
        exp_alerts:
          - exp_labels: {job: bad, severity: warning, state: x}
            exp_annotations: {summary: "x has grown on each of the last four days. Look for a collection from which the program never deletes."}
