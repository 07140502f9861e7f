# For `docker compose --profile metrics up`. Elsewhere: list your nodes' health.listener under targets.
global:
  scrape_interval: 15s

rule_files: [alerts.yml]

scrape_configs:
  - job_name: raftsman
    static_configs:
      - targets: ["node1:8080", "node2:8080", "node3:8080"]
        # For several clusters, add an entry for each, and name it:
        # labels: {raftsman_cluster: orders}
