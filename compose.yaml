# The whole notification system with a fake mail server. How to use it: docs/install.md.
name: mailproof

x-rabbitmq: &rabbitmq
  image: ${MAILPROOF_RABBITMQ_IMAGE:-rabbitmq:4.0}
  user: rabbitmq
  restart: unless-stopped
  environment:
    RABBITMQ_DEFAULT_USER: mailproof
    RABBITMQ_DEFAULT_PASS: &password ${PASSWORD:?}
    RABBITMQ_ERLANG_COOKIE: *password
    RABBITMQ_CONFIG_FILE: /rabbitmq.conf
  configs: [{source: rabbitmq, target: /rabbitmq.conf}]
  healthcheck: &often
    test: rabbitmq-diagnostics -q check_port_connectivity
    interval: 10s
    timeout: 20s
    retries: 30

x-service: &service
  build: .
  restart: unless-stopped
  stop_grace_period: 1m # notifyd needs up to 35 s to finish its emails, bookingd 20 s
  healthcheck:
    <<: *often
    test: wget -qO /dev/null http://127.0.0.1:8080/readyz

services:
  postgres:
    image: ${MAILPROOF_POSTGRES_IMAGE:-postgres:17}
    restart: unless-stopped
    environment:
      POSTGRES_PASSWORD: *password
      PGDATA: /var/lib/postgresql/data # the image of Postgres 18 has another default, and would refuse the volume
    configs: [{source: databases, target: /docker-entrypoint-initdb.d/databases.sql}]
    volumes: ["postgres:/var/lib/postgresql/data"]
    healthcheck:
      <<: *often
      test: pg_isready -h 127.0.0.1

  rabbitmq-1:
    <<: *rabbitmq
    hostname: rabbitmq-1
    volumes: ["rabbitmq-1:/var/lib/rabbitmq"]
  rabbitmq-2:
    <<: *rabbitmq
    hostname: rabbitmq-2
    volumes: ["rabbitmq-2:/var/lib/rabbitmq"]
  rabbitmq-3:
    <<: *rabbitmq
    hostname: rabbitmq-3
    volumes: ["rabbitmq-3:/var/lib/rabbitmq"]

  kafka:
    image: &kafka ${MAILPROOF_KAFKA_IMAGE:-apache/kafka:4.3.1}
    restart: unless-stopped
    environment:
      KAFKA_NODE_ID: 1
      KAFKA_PROCESS_ROLES: broker,controller
      KAFKA_LISTENERS: PLAINTEXT://:9092,CONTROLLER://:9093
      KAFKA_ADVERTISED_LISTENERS: PLAINTEXT://kafka:9092
      KAFKA_CONTROLLER_LISTENER_NAMES: CONTROLLER
      KAFKA_CONTROLLER_QUORUM_VOTERS: 1@localhost:9093
      KAFKA_LISTENER_SECURITY_PROTOCOL_MAP: CONTROLLER:PLAINTEXT,PLAINTEXT:PLAINTEXT
      KAFKA_LOG_DIRS: /var/lib/kafka/data
      KAFKA_OFFSETS_TOPIC_REPLICATION_FACTOR: 1
      KAFKA_TRANSACTION_STATE_LOG_REPLICATION_FACTOR: 1
      KAFKA_TRANSACTION_STATE_LOG_MIN_ISR: 1
    volumes: ["kafka:/var/lib/kafka/data"]
    healthcheck:
      <<: *often
      test: [CMD, bash, -c, ": </dev/tcp/127.0.0.1/9092"]
  topics: # creates the topics, then ends
    image: *kafka
    depends_on:
      kafka: {condition: service_healthy}
    restart: on-failure
    command:
      - sh
      - -euc
      - |
        for topic in booking.events mail.events; do
          /opt/kafka/bin/kafka-topics.sh --bootstrap-server kafka:9092 --create --if-not-exists --partitions 6 --topic $$topic
        done

  mail: # the fake mail server; replace it by NOTIFYD_SMTP_ADDR below
    build: .
    restart: unless-stopped
    command: mailproof fake smtp --smtp :1025 --http :8025
    ports: ["127.0.0.1:8025:8025"]
    healthcheck:
      <<: *often
      test: wget -qO /dev/null http://127.0.0.1:8025/status

  bookingd:
    <<: *service
    command: sh -c "bookingd migrate && exec bookingd"
    environment:
      BOOKINGD_DATABASE_URL: postgres://postgres:${PASSWORD:?}@postgres/bookings
      BOOKINGD_KAFKA_BROKERS: kafka:9092
      BOOKINGD_HTTP_ADDR: :8080
      BOOKINGD_HTTP_TOKEN: *password
    ports: ["127.0.0.1:8080:8080"]
    depends_on: &ready
      postgres: {condition: service_healthy}
      topics: {condition: service_completed_successfully}

  notifyd:
    <<: *service
    command: sh -c "notifyd migrate && exec notifyd"
    environment:
      NOTIFYD_DATABASE_URL: postgres://postgres:${PASSWORD:?}@postgres/emails
      NOTIFYD_AMQP_URLS: amqp://mailproof:${PASSWORD:?}@rabbitmq-1,amqp://mailproof:${PASSWORD:?}@rabbitmq-2,amqp://mailproof:${PASSWORD:?}@rabbitmq-3
      NOTIFYD_KAFKA_BROKERS: kafka:9092
      NOTIFYD_SMTP_ADDR: mail:1025
      NOTIFYD_SMTP_TLS: "off" # only for the fake; a real server needs starttls or implicit
      NOTIFYD_MAIL_FROM: tickets@example.test
      NOTIFYD_UNSUBSCRIBE_URL: http://127.0.0.1:8082/unsubscribe
      NOTIFYD_WEBHOOK_ADDR: :8082
      NOTIFYD_HTTP_ADDR: :8080
      NOTIFYD_HTTP_TOKEN: *password
    ports: ["127.0.0.1:8081:8080", "127.0.0.1:8082:8082"]
    depends_on:
      <<: *ready
      rabbitmq-1: {condition: service_healthy}
      rabbitmq-2: {condition: service_healthy}
      rabbitmq-3: {condition: service_healthy}

configs:
  databases:
    content: |
      CREATE DATABASE bookings;
      CREATE DATABASE emails;
  rabbitmq:
    content: |
      # RabbitMQ 4.2 and later ignore the next line. There, notifyd leaves a node that is cut off.
      cluster_partition_handling = pause_minority
      cluster_formation.peer_discovery_backend = classic_config
      cluster_formation.classic_config.nodes.1 = rabbit@rabbitmq-1
      cluster_formation.classic_config.nodes.2 = rabbit@rabbitmq-2
      cluster_formation.classic_config.nodes.3 = rabbit@rabbitmq-3

volumes: {postgres: , rabbitmq-1: , rabbitmq-2: , rabbitmq-3: , kafka: }
