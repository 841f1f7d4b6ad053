# Scrapes `flotilla dev-cluster`. docs/monitoring.md has the extra lines that TLS needs.
global:
  scrape_interval: 15s
  evaluation_interval: 15s

rule_files:
  - alerts.yml

scrape_configs:
  - job_name: flotilla
    static_configs:
      - targets: ["127.0.0.1:7050", "127.0.0.1:7051", "127.0.0.1:7151"]
