# The whole fleet: three allocators, any number of shorteners, Postgres with two replicas, Redis, nginx, and monitoring.
# This works with Compose v2 and docker-compose 1.29. README.md explains how to run it.
#
# Only nginx publishes ports. nginx and the shorteners share the network `edge`. Everything else is only in `backend`.
# The settings are in .env, and the secrets are files in secrets/. `prepare` creates both. Put your own changes into
# compose.override.yml.
#
# A variable without a value is passed on only if it is set. An earlier release refuses a setting that it doesn't know,
# even an empty one. The step `settings` of `smoke` finds settings that are missing here.

x-logging: &logging
  driver: json-file
  options: { max-size: 10m, max-file: "3" }

# For every container: it can't gain privileges, can only write to its volumes, and has a limited number of processes.
x-hardened: &hardened
  restart: unless-stopped
  read_only: true
  cap_drop: [ALL]
  security_opt: ["no-new-privileges:true"]
  pids_limit: 512
  logging: *logging

x-stint: &stint
  <<: *hardened
  image: ${STINT_IMAGE:-stint:0.1}
  networks: [backend]
  volumes:
    - &files ${STINT_FILES:-./files}:/files:ro

x-log-environment: &log-environment
  STINT_LOG__FORMAT: ${STINT_LOG__FORMAT:-json}
  STINT_LOG__FILTER: ${STINT_LOG_FILTER:-}

x-cluster-environment: &cluster-environment
  <<: *log-environment
  STINT_CLUSTER_SECRET_FILE: /run/secrets/cluster_secret
  STINT_CLUSTER__PREVIOUS_SECRET:
  STINT_CLUSTER__PREVIOUS_SECRET_FILE:
  STINT_CLUSTER__ID:
  STINT_CLUSTER__ROUND_TRIP:
  STINT_CLUSTER__TLS__CERT:
  STINT_CLUSTER__TLS__KEY:
  STINT_CLUSTER__TLS__CA:

x-allocator: &allocator
  <<: *stint
  mem_limit: 256m
  cpus: 0.5
  # Gives a leader time to transfer its leadership.
  stop_grace_period: 20s
  secrets: [cluster_secret]
  environment:
    <<: *cluster-environment
    STINT_CLUSTER__LISTEN: 0.0.0.0:7101
    STINT_CLUSTER__DATA_DIR: /var/lib/stint
    STINT_CLUSTER__ORDERED_WINDOW:
  healthcheck: &healthcheck
    test: [CMD, stint, healthcheck]
    interval: 5s
    timeout: 10s
    retries: 3
    start_period: 60s

x-postgres: &postgres
  <<: *hardened
  image: ${POSTGRES_IMAGE:-postgres:15.20-bookworm}
  # To change the owner of its volume, and to switch to the user postgres.
  cap_add: [CHOWN, DAC_OVERRIDE, FOWNER, SETGID, SETUID]
  mem_limit: ${STINT_POSTGRES_MEMORY:-1g}
  cpus: ${STINT_POSTGRES_CPUS:-1}
  shm_size: 128m
  # With this signal, Postgres disconnects its clients and shuts down cleanly.
  stop_signal: SIGINT
  stop_grace_period: 60s
  tmpfs: [/tmp, /run/postgresql]
  # A replica's WAL receiver ignores connect_timeout. Without this, connecting to a primary whose container is gone can
  # take two minutes. Meanwhile the new primary waits for this replica, and creates get 503.
  sysctls: {net.ipv4.tcp_syn_retries: 1}
  networks: [backend]
  secrets: [postgres_password, database_password, replication_password, metrics_password]
  healthcheck:
    # Over TCP, because an empty primary listens only on its local socket until it is initialized.
    test: [CMD, pg_isready, -q, -h, 127.0.0.1, -U, stint, -d, stint]
    interval: 5s
    timeout: 10s
    retries: 3
    start_period: 10m

x-postgres-exporter: &postgres-exporter
  <<: *hardened
  image: ${POSTGRES_EXPORTER_IMAGE:-prometheuscommunity/postgres-exporter:v0.15.0}
  mem_limit: 64m
  cpus: 0.25
  networks: [backend]
  secrets: [metrics_password]
  environment: &postgres-exporter-environment
    DATA_SOURCE_USER: metrics
    DATA_SOURCE_PASS_FILE: /run/secrets/metrics_password

services:
  nginx:
    <<: *hardened
    image: ${NGINX_IMAGE:-nginx:1.30.9}
    entrypoint: [/bin/sh, /etc/stint/start]
    # To change the owner of its temporary files, to switch to the workers' user, to read a certificate's key that
    # belongs to another user, and to reopen the log.
    cap_add: [CHOWN, DAC_OVERRIDE, SETGID, SETUID]
    mem_limit: 256m
    cpus: ${STINT_NGINX_CPUS:-1}
    stop_signal: SIGQUIT
    stop_grace_period: 40s
    # Compose doesn't see changes in nginx/. A higher number makes `up` replace the container.
    labels: { stint.revision: "3" }
    depends_on: [shortener]
    networks: [edge, backend]
    ports:
      - "${STINT_BIND:-0.0.0.0}:${STINT_HTTP_PORT:-80}:8080"
      - "${STINT_BIND:-0.0.0.0}:${STINT_HTTPS_PORT:-443}:8443"
      - "${STINT_OPS_BIND:-127.0.0.1}:${STINT_OPS_PORT:-3000}:3000"
    environment:
      STINT_PUBLIC_URL: ${STINT_PUBLIC_URL:-https://localhost}
      STINT_DOMAIN: ${STINT_DOMAIN:-}
      STINT_HTTPS_PORT: ${STINT_HTTPS_PORT:-443}
      STINT_NGINX_CPUS: ${STINT_NGINX_CPUS:-1}
      STINT_NGINX_RATE: ${STINT_NGINX_RATE:-200r/s}
      STINT_NGINX_BURST: ${STINT_NGINX_BURST:-400}
      STINT_NGINX_CONNECTIONS: ${STINT_NGINX_CONNECTIONS:-200}
      STINT_NGINX_REAL_IP_FROM: ${STINT_NGINX_REAL_IP_FROM:-}
      STINT_NGINX_ACCESS_LOG: ${STINT_NGINX_ACCESS_LOG:-off}
    tmpfs: [/tmp]
    volumes:
      - ./nginx:/etc/stint:ro
      - ${STINT_TLS:-./tls}:/etc/stint-tls:ro
      - nginx-tls:/var/lib/stint-tls
      - letsencrypt:/etc/letsencrypt:ro
      - acme-challenges:/var/www/certbot:ro
    healthcheck:
      test: [CMD, sh, /etc/stint/health]
      interval: 5s
      timeout: 10s
      retries: 3
      start_period: 30s

  shortener:
    <<: *stint
    build: { context: .., dockerfile: compose/Dockerfile, target: "${STINT_BUILD_TARGET:-runtime}" }
    command: serve
    mem_limit: ${STINT_SHORTENER_MEMORY:-512m}
    cpus: ${STINT_SHORTENER_CPUS:-1}
    # A shortener that is told to stop serves requests for drain_delay, then finishes open ones. Whatever takes longer
    # than shutdown_deadline is cut off. Docker must wait longer than that.
    stop_grace_period: 40s
    # A running fleet works without Redis or one allocator, so the start doesn't wait for them either.
    depends_on:
      migrate: { condition: service_completed_successfully }
      redis: { condition: service_started }
      allocator-1: { condition: service_started }
      allocator-2: { condition: service_started }
      allocator-3: { condition: service_started }
    networks: [edge, backend]
    secrets: [database_url, redis_url, cluster_secret, code_key, admin_key]
    environment:
      <<: *cluster-environment
      STINT_HTTP__PUBLIC_URL: ${STINT_PUBLIC_URL:-https://localhost}
      # Stint trusts X-Forwarded-For in requests from these networks. In `edge`, only nginx sends requests.
      STINT_HTTP__TRUSTED_PROXIES: ${STINT_HTTP__TRUSTED_PROXIES:-10.0.0.0/8,172.16.0.0/12,192.168.0.0/16}
      STINT_HTTP__LIMITS__CREATE: ${STINT_LIMIT_CREATE-6000/1m}
      STINT_HTTP__LIMITS__ANONYMOUS: ${STINT_LIMIT_ANONYMOUS-60/1m}
      STINT_HTTP__LIMITS__GUESS: ${STINT_LIMIT_GUESS-600/1m}
      STINT_HTTP__LIMITS__FOLLOW: ${STINT_LIMIT_FOLLOW-}
      STINT_HTTPS__LISTEN:
      STINT_HTTPS__CERT:
      STINT_HTTPS__KEY:
      STINT_HTTP__DRAIN_DELAY: ${STINT_HTTP__DRAIN_DELAY:-5s}
      STINT_HTTP__SHUTDOWN_DEADLINE: ${STINT_HTTP__SHUTDOWN_DEADLINE:-30s}
      STINT_DATABASE__POOL_SIZE: ${STINT_DATABASE__POOL_SIZE:-8}
      STINT_CLUSTER__ALLOCATORS: allocator-1:7101,allocator-2:7101,allocator-3:7101
      REDIS_URL_FILE: /run/secrets/redis_url
      DATABASE_URL_FILE: /run/secrets/database_url
      STINT_CODE_KEY_FILE: /run/secrets/code_key
      STINT_ADMIN_KEY_FILE: /run/secrets/admin_key
      STINT_HTTP__CORS_ORIGINS:
      STINT_HTTP__REDIRECT_STATUS:
      STINT_HTTP__CONFIRM_LIMITED:
      STINT_HTTP__MAX_BODY_SIZE:
      STINT_HTTP__MAX_HEADER_SIZE:
      STINT_HTTP__MAX_CONNECTIONS:
      STINT_HTTP__REQUEST_TIMEOUT:
      STINT_HTTP__HEADER_TIMEOUT:
      STINT_LINKS__IGNORE_CASE:
      STINT_LINKS__SCHEMES:
      STINT_LINKS__ALLOW_PRIVATE:
      STINT_LINKS__BLOCKLISTS:
      STINT_LINKS__ALLOWLISTS:
      STINT_LINKS__HOME_URL:
      STINT_LINKS__UNKNOWN_URL:
      STINT_LINKS__EXPIRED_URL:
      STINT_PAGES__NAME:
      STINT_PAGES__COLOR:
      STINT_PAGES__LOGO:
      STINT_PAGES__LANGUAGES:
      STINT_RESP__LISTEN:
      STINT_RESP__CERT:
      STINT_RESP__KEY:
      STINT_AUTH__ANONYMOUS_CREATE:
      STINT_AUTH__KEYS_PATH:
      STINT_SSO__ISSUER:
      STINT_SSO__CLIENT_ID:
      STINT_SSO__CLIENT_SECRET:
      STINT_SSO__CLIENT_SECRET_FILE:
      STINT_SSO__LABEL:
      STINT_SSO__ONLY:
      STINT_SSO__SCOPES:
      STINT_SSO__CA:
      STINT_SSO__DOMAINS:
      STINT_SSO__GROUPS:
      STINT_SSO__GROUPS_CLAIM:
      STINT_SSO__DEFAULT_TEAM:
      STINT_SSO__DEFAULT_ROLE:
      STINT_SSO__ROLES:
      STINT_SSO__OPERATOR_GROUPS:
      STINT_IDS__SOURCE:
      STINT_IDS__FALLBACK:
      STINT_IDS__HEADROOM:
      STINT_IDS__MIN_BLOCK:
      STINT_IDS__MAX_BLOCK:
      STINT_IDS__ONLY:
      STINT_IDS__WARM:
      STINT_DATABASE__REPLICA_URLS:
      STINT_DATABASE__REPLICA_URLS_FILE:
      STINT_CACHE__L1_ENTRIES:
      STINT_CACHE__L1_TTL:
      STINT_CLICKS__QUEUE_SIZE:
      STINT_CLICKS__KEEP_DAYS:
      STINT_CLICKS__KEEP_QUARTER_HOUR_DAYS:
      STINT_CLICKS__COUNT_INTERVAL:
      STINT_CLICKS__COUNTRY_DATABASE:
      STINT_CLICKS__COUNTRY_HEADER:
      STINT_TRACE__ENDPOINT:
      STINT_TRACE__ONE_IN:
      DATABASE_REPLICA_URLS:
      DATABASE_REPLICA_URLS_FILE:
      OTEL_EXPORTER_OTLP_ENDPOINT:
      OTEL_EXPORTER_OTLP_TRACES_ENDPOINT:
      OTEL_EXPORTER_OTLP_HEADERS:
      OTEL_EXPORTER_OTLP_TRACES_HEADERS:
      OTEL_RESOURCE_ATTRIBUTES:
      OTEL_SDK_DISABLED:
      OTEL_SERVICE_NAME:
      OTEL_TRACES_SAMPLER:
      OTEL_TRACES_SAMPLER_ARG:
    healthcheck: *healthcheck

  # Migrates the schema, then exits. This is safe to repeat, also while shorteners are running.
  migrate:
    <<: *stint
    command: migrate
    restart: "no"
    mem_limit: 256m
    cpus: 0.5
    # Any of the three can be the primary, and the others may be down. So `up` waits for it, and not Compose.
    depends_on: [postgres-primary, postgres-replica-1, postgres-replica-2]
    secrets: [database_url]
    environment:
      <<: *log-environment
      DATABASE_URL_FILE: /run/secrets/database_url
    healthcheck: { disable: true }

  # Empty allocators wait until `up` or `restore` founds their group.
  # An allocator that replaces a lost one gets another command: see "An allocator's volume is gone" in the README.
  allocator-1:
    <<: *allocator
    command: ${ALLOCATOR_1_COMMAND:-allocator --node-id 1 --peers 1=allocator-1:7101,2=allocator-2:7101,3=allocator-3:7101}
    volumes: ["allocator-1:/var/lib/stint", *files]
  allocator-2:
    <<: *allocator
    command: ${ALLOCATOR_2_COMMAND:-allocator --node-id 2 --peers 1=allocator-1:7101,2=allocator-2:7101,3=allocator-3:7101}
    volumes: ["allocator-2:/var/lib/stint", *files]
  allocator-3:
    <<: *allocator
    command: ${ALLOCATOR_3_COMMAND:-allocator --node-id 3 --peers 1=allocator-1:7101,2=allocator-2:7101,3=allocator-3:7101}
    volumes: ["allocator-3:/var/lib/stint", *files]

  # The names show the roles after the first start. After a promotion, another server is the primary.
  postgres-primary:
    <<: *postgres
    entrypoint: [/bin/sh, /etc/stint/start, postgres-primary]
    volumes:
      - ./postgres:/etc/stint:ro
      - ./postgres/roles.sh:/docker-entrypoint-initdb.d/roles.sh:ro
      - postgres-identity:/var/lib/stint-identity
      - postgres-primary:/var/lib/postgresql/data
  postgres-replica-1:
    <<: *postgres
    entrypoint: [/bin/sh, /etc/stint/start, postgres-replica-1]
    volumes:
      - ./postgres:/etc/stint:ro
      - postgres-identity:/var/lib/stint-identity
      - postgres-replica-1:/var/lib/postgresql/data
  postgres-replica-2:
    <<: *postgres
    entrypoint: [/bin/sh, /etc/stint/start, postgres-replica-2]
    volumes:
      - ./postgres:/etc/stint:ro
      - postgres-identity:/var/lib/stint-identity
      - postgres-replica-2:/var/lib/postgresql/data

  redis:
    <<: *hardened
    image: ${REDIS_IMAGE:-redis:7.2.17-bookworm}
    user: redis
    entrypoint: [/bin/sh, /etc/stint/start]
    mem_limit: 512m
    cpus: 0.5
    stop_grace_period: 30s
    tmpfs: [/tmp]
    networks: [backend]
    secrets: [redis_password]
    volumes:
      - ./redis:/etc/stint:ro
      - redis:/data
    healthcheck:
      test: [CMD-SHELL, 'REDISCLI_AUTH="$$(cat /run/secrets/redis_password)" redis-cli ping | grep -q PONG']
      interval: 5s
      timeout: 10s
      retries: 3
      start_period: 30s

  prometheus:
    <<: *hardened
    image: ${PROMETHEUS_IMAGE:-prom/prometheus:v3.13.5}
    command:
      - --config.file=/etc/prometheus/prometheus.yml
      - --storage.tsdb.path=/prometheus
      - --storage.tsdb.retention.time=${STINT_METRICS_RETENTION:-15d}
      - --web.external-url=/prometheus/
      - --web.route-prefix=/
    mem_limit: 1g
    cpus: 0.5
    networks: [backend]
    volumes:
      - ./prometheus/prometheus.yml:/etc/prometheus/prometheus.yml:ro
      - ../dashboards/rules:/etc/prometheus/rules:ro
      - prometheus:/prometheus
    healthcheck:
      test: [CMD, promtool, query, instant, "http://127.0.0.1:9090", "1"]
      interval: 15s
      timeout: 10s
      retries: 3
      start_period: 30s

  alertmanager:
    <<: *hardened
    image: ${ALERTMANAGER_IMAGE:-prom/alertmanager:v0.27.0}
    command:
      - --config.file=/etc/alertmanager/alertmanager.yml
      - --storage.path=/alertmanager
      - --web.external-url=http://localhost:${STINT_OPS_PORT:-3000}/alertmanager/
      - --web.route-prefix=/
      # There is only one instance, so it needs no cluster.
      - --cluster.listen-address=
    mem_limit: 128m
    cpus: 0.25
    networks: [backend]
    volumes:
      - ./alertmanager/alertmanager.yml:/etc/alertmanager/alertmanager.yml:ro
      - alertmanager:/alertmanager
    healthcheck:
      test: [CMD, amtool, "--alertmanager.url=http://127.0.0.1:9093", alert]
      interval: 15s
      timeout: 10s
      retries: 3
      start_period: 30s

  grafana:
    <<: *hardened
    image: ${GRAFANA_IMAGE:-grafana/grafana:12.4.16}
    profiles: [grafana]
    mem_limit: 512m
    cpus: 0.5
    tmpfs: [/tmp]
    networks: [backend]
    secrets: [grafana_password]
    environment:
      GF_SECURITY_ADMIN_PASSWORD__FILE: /run/secrets/grafana_password
      GF_SERVER_ROOT_URL: http://localhost:${STINT_OPS_PORT:-3000}/
      GF_ANALYTICS_REPORTING_ENABLED: "false"
      GF_ANALYTICS_CHECK_FOR_UPDATES: "false"
      GF_ANALYTICS_CHECK_FOR_PLUGIN_UPDATES: "false"
      # Otherwise Grafana downloads the newest version of a plugin for Loki when it starts.
      GF_PLUGINS_PREINSTALL_DISABLED: "true"
      GF_DASHBOARDS_DEFAULT_HOME_DASHBOARD_PATH: /var/lib/grafana/dashboards/overview.json
      GF_USERS_ALLOW_SIGN_UP: "false"
    volumes:
      - ./grafana/provisioning:/etc/grafana/provisioning:ro
      - ../dashboards:/var/lib/grafana/dashboards:ro
      - grafana:/var/lib/grafana
    healthcheck:
      test: [CMD-SHELL, "wget -q -O /dev/null http://127.0.0.1:3000/api/health"]
      interval: 5s
      timeout: 10s
      retries: 3
      start_period: 90s

  # Each exporter monitors one server.
  postgres-exporter-primary:
    <<: *postgres-exporter
    environment:
      <<: *postgres-exporter-environment
      DATA_SOURCE_URI: postgres-primary:5432/stint?sslmode=disable
  postgres-exporter-replica-1:
    <<: *postgres-exporter
    environment:
      <<: *postgres-exporter-environment
      DATA_SOURCE_URI: postgres-replica-1:5432/stint?sslmode=disable
  postgres-exporter-replica-2:
    <<: *postgres-exporter
    environment:
      <<: *postgres-exporter-environment
      DATA_SOURCE_URI: postgres-replica-2:5432/stint?sslmode=disable

  redis-exporter:
    <<: *hardened
    image: ${REDIS_EXPORTER_IMAGE:-oliver006/redis_exporter:v1.62.0}
    mem_limit: 64m
    cpus: 0.25
    networks: [backend]
    secrets: [redis_exporter_passwords]
    environment:
      REDIS_ADDR: redis://redis:6379
      REDIS_PASSWORD_FILE: /run/secrets/redis_exporter_passwords

  # Gets a certificate for your domain: set STINT_DOMAIN and STINT_ACME_EMAIL, and add `certbot` to COMPOSE_PROFILES.
  # STINT_MORE_DOMAINS has further names. nginx serves the challenges, and uses new certificates automatically.
  certbot:
    <<: *hardened
    image: ${CERTBOT_IMAGE:-certbot/certbot:v2.11.0}
    profiles: [certbot]
    entrypoint: [/bin/sh, /etc/stint/start]
    mem_limit: 256m
    cpus: 0.25
    tmpfs: [/tmp, /var/log/letsencrypt, /var/lib/letsencrypt]
    depends_on: { nginx: { condition: service_started } }
    networks: [edge]
    environment:
      STINT_DOMAIN: ${STINT_DOMAIN:-}
      STINT_MORE_DOMAINS: ${STINT_MORE_DOMAINS:-}
      STINT_ACME_EMAIL: ${STINT_ACME_EMAIL:-}
      STINT_ACME_SERVER: ${STINT_ACME_SERVER:-https://acme-v02.api.letsencrypt.org/directory}
    volumes:
      - ./certbot:/etc/stint:ro
      - ${STINT_TLS:-./tls}:/etc/stint-tls:ro
      - letsencrypt:/etc/letsencrypt
      - acme-challenges:/var/www/certbot

  # The load tester, which runs in the network `edge`: docker-compose run --rm loadtest --help
  loadtest:
    image: ${STINT_LOADTEST_IMAGE:-stint-loadtest:0.1}
    build: { context: .., dockerfile: compose/Dockerfile, target: "${STINT_LOADTEST_TARGET:-loadtest}" }
    profiles: [loadtest]
    read_only: true
    cap_drop: [ALL]
    security_opt: ["no-new-privileges:true"]
    logging: *logging
    mem_limit: ${STINT_LOADTEST_MEMORY:-2g}
    # After a signal, `--clean-up` still removes the run's links.
    stop_grace_period: 10m
    tmpfs: [/tmp]
    networks: [edge, backend]
    secrets: [admin_key]
    volumes: ["nginx-tls:/tls:ro"]

networks:
  edge:
  backend:

volumes:
  nginx-tls:
  letsencrypt:
  acme-challenges:
  allocator-1:
  allocator-2:
  allocator-3:
  postgres-identity:
  postgres-primary:
  postgres-replica-1:
  postgres-replica-2:
  redis:
  prometheus:
  alertmanager:
  grafana:

secrets:
  cluster_secret: { file: "${STINT_SECRETS:-./secrets}/cluster_secret" }
  code_key: { file: "${STINT_SECRETS:-./secrets}/code_key" }
  admin_key: { file: "${STINT_SECRETS:-./secrets}/admin_key" }
  database_url: { file: "${STINT_SECRETS:-./secrets}/database_url" }
  redis_url: { file: "${STINT_SECRETS:-./secrets}/redis_url" }
  postgres_password: { file: "${STINT_SECRETS:-./secrets}/postgres_password" }
  database_password: { file: "${STINT_SECRETS:-./secrets}/database_password" }
  replication_password: { file: "${STINT_SECRETS:-./secrets}/replication_password" }
  metrics_password: { file: "${STINT_SECRETS:-./secrets}/metrics_password" }
  redis_password: { file: "${STINT_SECRETS:-./secrets}/redis_password" }
  redis_exporter_passwords: { file: "${STINT_SECRETS:-./secrets}/redis_exporter_passwords" }
  grafana_password: { file: "${STINT_SECRETS:-./secrets}/grafana_password" }
