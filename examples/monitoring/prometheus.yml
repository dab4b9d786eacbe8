# Scrapes a node on this machine and evaluates the alert rules in alerts.yml.
scrape_configs:
  - job_name: coopnode
    scrape_interval: 15s
    static_configs:
      - targets: ["127.0.0.1:8420"]

rule_files:
  - alerts.yml
