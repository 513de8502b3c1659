# promtool test rules alerts_day_test.yaml
#
# Like alerts_test.yaml, for alerts that take a day to fire. A file has one evaluation interval.
rule_files: [alerts.yaml]
evaluation_interval: 20m
tests:
  - name: a region was drained and forgotten, another is now
    interval: 4m
    input_series:
      - {series: 'barrage_edge_region_left{region="eu", pod="edge-1"}', values: '1x400'}
      - {series: 'barrage_edge_region_left{region="us", pod="edge-2"}', values: '0x340 1x40'}
    promql_expr_test:
      - expr: count by (alertname, region) (ALERTS{alertstate="firing"})
        eval_time: 25h
        exp_samples: [{labels: '{alertname="BarrageRegionOutOfService", region="eu"}', value: 1}]
