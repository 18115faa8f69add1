# Test cases for the alert rules, in the format of "promtool test rules".
rule_files: [baton.alerts]
evaluation_interval: 10s
tests:
  - name: a follower is killed, and there is one alert
    interval: 10s
    input_series:
      - {series: 'baton_leader{cluster="prod",instance="n1"}', values: '1x60'}
      - {series: 'baton_leader{cluster="prod",instance="n2"}', values: '0x60'}
      - {series: 'baton_leader{cluster="prod",instance="n3"}', values: '0x12 stale'}
      - {series: 'baton_quorum{cluster="prod",instance="n1"}', values: '1x60'}
      - {series: 'baton_replicas{cluster="prod",instance="n1"}', values: '3x60'}
      - {series: 'baton_replicas_in_sync{cluster="prod",instance="n1"}', values: '3x12 2x48'}
      - {series: 'baton_zookeeper_connected{cluster="prod",instance="n1"}', values: '1x60'}
    promql_expr_test:
      - expr: count(ALERTS{alertstate="firing"}) or vector(0)
        eval_time: 1m
        exp_samples: [{labels: '{}', value: 0}]
      - expr: count(ALERTS{alertstate="firing"})
        eval_time: 5m
        exp_samples: [{labels: '{}', value: 1}]
    alert_rule_test:
      - alertname: BatonReplicaMissing
        eval_time: 5m
        exp_alerts:
          - exp_labels: {cluster: prod, instance: n1, severity: warning}
            exp_annotations:
              summary: Only 2 replicas of prod are in sync
              description: Another failure may stop the cluster. Run baton status to find the unreachable or lagging node.
              runbook: 'baton help troubleshooting (operations/troubleshooting.md#batonreplicamissing)'
  - name: two of three are gone, and there is one alert
    interval: 10s
    input_series:
      - {series: 'baton_leader{cluster="prod",instance="n1"}', values: '1x60'}
      - {series: 'baton_quorum{cluster="prod",instance="n1"}', values: '0x60'}
      - {series: 'baton_replicas{cluster="prod",instance="n1"}', values: '3x60'}
      - {series: 'baton_replicas_in_sync{cluster="prod",instance="n1"}', values: '1x60'}
    promql_expr_test:
      - expr: count by (alertname) (ALERTS{alertstate="firing"})
        eval_time: 5m
        exp_samples: [{labels: '{alertname="BatonNoQuorum"}', value: 1}]
  - name: the cluster has no leader
    interval: 10s
    input_series:
      - {series: 'baton_leader{cluster="prod",instance="n1"}', values: '0x60'}
      - {series: 'baton_leader{cluster="prod",instance="n2"}', values: '0x60'}
    promql_expr_test:
      - expr: count by (alertname) (ALERTS{alertstate="firing"})
        eval_time: 5m
        exp_samples: [{labels: '{alertname="BatonNoLeader"}', value: 1}]
  - name: a queue, a clock and a log
    interval: 1m
    input_series:
      - {series: 'baton_leader{cluster="prod",instance="n1"}', values: '1x200'}
      - {series: 'baton_queue_alarm{cluster="prod",instance="n1",queue="orders",alarm="oldest"}', values: '1x200'}
      - {series: 'baton_problems{cluster="prod",instance="n1",kind="consumer-stalled",severity="warning"}', values: '2x200'}
      - {series: 'baton_problems{cluster="prod",instance="n1",kind="peer-unreachable",severity="warning"}', values: '1x200'}
      - {series: 'baton_problems{cluster="prod",instance="n1",kind="queue-paused",severity="warning"}', values: '1x200'}
      - {series: 'baton_problems{cluster="prod",instance="n1",kind="queue-alarm",severity="warning"}', values: '1x200'}
      - {series: 'baton_problems{cluster="prod",instance="n1",kind="disk-full",severity="critical"}', values: '0x200'}
      - {series: 'baton_time_seconds{cluster="prod",instance="n1"}', values: '0+60x200'}
      - {series: 'baton_time_seconds{cluster="prod",instance="n2"}', values: '5+60x200'}
      - {series: 'baton_position_bytes{cluster="prod",instance="n1",kind="start"}', values: '7x200'}
      - {series: 'baton_position_bytes{cluster="prod",instance="n1",kind="append"}', values: '2e10+1000x200'}
    promql_expr_test:
      - expr: count by (alertname) (ALERTS{alertstate="firing"})
        eval_time: 180m
        exp_samples:
          - {labels: '{alertname="BatonQueueAlarm"}', value: 1}
          - {labels: '{alertname="BatonProblem"}', value: 2}
          - {labels: '{alertname="BatonClocksDiffer"}', value: 1}
          - {labels: '{alertname="BatonLogGrows"}', value: 1}
