# This project's monolithd: orders and their emails in one Postgres.
env:
  MONOLITHD_DATABASE_URL: $POSTGRES_URL
  MONOLITHD_SMTP_ADDR: $SMTP_HOST:$SMTP_PORT
  MONOLITHD_HTTP_ADDR: 127.0.0.1:$PORT
  MONOLITHD_HTTP_AUTH: loopback
  MONOLITHD_MAIL_FROM: orders@example.test
  MONOLITHD_RETRY_DELAYS: 2s,4s,8s,16s   # 10 s to 15 min would take too long here
  MONOLITHD_SEND_DEADLINE: 3s
  MONOLITHD_LEASE: 6s
services: [postgres]
processes:
  monolithd: {run: exec ../../bin/monolithd, ready: "http://127.0.0.1:$PORT/readyz"}
order: |
  curl --silent --show-error --fail --output /dev/null http://127.0.0.1:$PORT/orders \
    --data "{\"id\": \"order-$N\", \"recipient\": \"$EMAIL\", \"event\": \"Order $N\"}"
cancel: curl --silent --show-error --fail --request POST http://127.0.0.1:$PORT/orders/order-$N/cancel
expect: psql -Atc "select details->>'recipient' from mailproof.orders where status = 'PLACED'"
