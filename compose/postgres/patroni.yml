# Patroni's configuration for three PostgreSQL servers that lose no confirmed link in a failover. It is the same on each
# machine: names, addresses and passwords come from the environment. docs/running/patroni.md explains how to use it.
# compose.yml doesn't use this file. node/tests/interop/patroni.rs tests it.

scope: stint

restapi:
  listen: 0.0.0.0:8008

postgresql:
  listen: 0.0.0.0:5432
  # Not below /var/lib/postgresql/15, where Debian's own tools keep their clusters.
  data_dir: /var/lib/postgresql/stint
  bin_dir: /usr/lib/postgresql/15/bin
  use_unix_socket: true
  authentication:
    superuser: { username: postgres }
    replication: { username: replicator }
  parameters:
    unix_socket_directories: /var/run/postgresql
  pg_hba:
    - local all postgres peer
    - host replication replicator samenet scram-sha-256
    # pg_rewind connects as the superuser. So do dumps and restores, which need both databases.
    - host postgres,stint postgres samenet scram-sha-256
    - host stint stint samenet scram-sha-256

# Patroni reads this section once, when it creates the cluster. Change `dcs` later with `patronictl edit-config`.
bootstrap:
  initdb:
    - encoding: UTF8
    - data-checksums
  dcs:
    # A failover begins when the leader hasn't renewed its lock for `ttl` seconds. Current versions of Patroni accept no
    # less than 20, and require loop_wait + 2 * retry_timeout <= ttl.
    ttl: 20
    loop_wait: 2
    retry_timeout: 9
    # Commits wait for one replica, and only that replica is promoted.
    synchronous_mode: true
    # Commits also wait while there is no replica. Otherwise, the leader would confirm links that only it has.
    synchronous_mode_strict: true
    # A replica that missed a promotion is never promoted: it would lack the links that were created since.
    check_timeline: true
    # The leader goes on while etcd is down, as long as it reaches all other members.
    failsafe_mode: true
    postgresql:
      # An old leader undoes the transactions that no replica received, and rejoins without a person.
      use_pg_rewind: true
      parameters:
        # Each node needs pool_size + 1 connections, which is 17 by default.
        max_connections: 200
        password_encryption: scram-sha-256
        # After a failover, commits wait until a replica reaches the new leader. By default, it tries every 5 s.
        wal_retrieve_retry_interval: 1s
        # Patroni keeps a replication slot for each replica. Without a limit, one that hangs fills the leader's disk.
        max_slot_wal_keep_size: 10GB
        # Parameters contain the targets of links, password hashes, and the salts that protect visitors.
        log_parameter_max_length: 0
