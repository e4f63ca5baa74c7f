# Nothing to provision. Grafana logs an error when it starts if this directory is missing.
apiVersion: 1
