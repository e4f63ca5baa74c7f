# Postgres for the chart's value `database.cloudNativePG: db`. It isn't part of the chart, so that uninstalling Stint
# never deletes the links. Add backups before you rely on it.
apiVersion: postgresql.cnpg.io/v1
kind: Cluster
metadata:
  name: db
spec:
  instances: 3
  storage:
    size: 10Gi
  postgresql:
    # Without this, a failover can lose confirmed links.
    synchronous:
      method: any
      number: 1
      # Without this, the operator promotes the last instance even if only the two lost ones had the latest links.
      # Use CloudNativePG 1.30.3 or later: earlier versions can lose confirmed writes even with this.
      failoverQuorum: true
