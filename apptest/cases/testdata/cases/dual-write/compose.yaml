x-shop: &shop
  image: python:3.15
  init: true
  volumes: [".:/shop"]
  working_dir: /shop
  environment: {PGHOST: db, PGUSER: postgres, REDIS_HOST: jobs, REDIS_PORT: "6379", PORT: "8000"}
  depends_on: {migrate: {condition: service_completed_successfully}, queue: {condition: service_started}}
services:
  db:
    image: postgres:17-alpine
    environment: {POSTGRES_HOST_AUTH_METHOD: trust}
    healthcheck: {test: pg_isready -h 127.0.0.1, interval: 1s, retries: 120}
  queue:
    image: redis:8-alpine
    command: redis-server --protected-mode no --appendonly yes
    networks: {default: {aliases: [jobs]}}
  migrate: # the image of a server, but none
    image: postgres:17-alpine
    command: psql -h db -U postgres -c "create table orders (email text primary key); create table outbox (email text)"
    depends_on: {db: {condition: service_healthy}}
  web:
    <<: *shop
    command: python3 app.py web
    healthcheck: {test: "wget -q -O - 127.0.0.1:8000", interval: 1s, retries: 120}
  relay: {<<: *shop, command: python3 app.py relay}
  worker: {<<: *shop, command: python3 app.py work}
