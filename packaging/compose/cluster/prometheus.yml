global:
  scrape_interval: 15s
  evaluation_interval: 15s

rule_files:
  - alerts.yml

scrape_configs:
  - job_name: ringlog
    static_configs:
      - targets: ["ringlog-1:9644", "ringlog-2:9644", "ringlog-3:9644"]
