# This project's bookingd and notifyd: Postgres, Kafka and RabbitMQ between an order and its email.
env:
  BOOKINGD_DATABASE_URL: $POSTGRES_URL
  BOOKINGD_KAFKA_BROKERS: $KAFKA_BROKERS
  BOOKINGD_KAFKA_TOPIC: $KAFKA_TOPIC
  BOOKINGD_MAIL_EVENTS_TOPIC: off
  BOOKINGD_HTTP_ADDR: 127.0.0.1:$PORT
  BOOKINGD_HTTP_AUTH: loopback
  NOTIFYD_DATABASE_URL: postgresql://$PGUSER:$PGPASSWORD@$PGHOST:$PGPORT/${PGDATABASE}_notify
  NOTIFYD_KAFKA_BROKERS: $KAFKA_BROKERS
  NOTIFYD_KAFKA_TOPIC: $KAFKA_TOPIC
  NOTIFYD_KAFKA_GROUP: notify.$KAFKA_TOPIC
  NOTIFYD_MAIL_EVENTS_TOPIC: off
  NOTIFYD_AMQP_URLS: $RABBITMQ_URL
  NOTIFYD_SMTP_ADDR: $SMTP_HOST:$SMTP_PORT
  NOTIFYD_MAIL_FROM: tickets@example.test
  NOTIFYD_UNSUBSCRIBE_URL: https://example.test/unsubscribe
  NOTIFYD_WEBHOOK_ADDR: 127.0.0.1:0    # nobody follows a link in this test
  NOTIFYD_RETRY_DELAYS: 2s,4s,8s,16s   # 10 s, 1 min and 5 min would take too long here
  NOTIFYD_SEND_DEADLINE: 3s
  NOTIFYD_LEASE: 10s
services: [postgres, rabbitmq, kafka]
prepare: createdb ${PGDATABASE}_notify && ../../bin/bookingd migrate && ../../bin/notifyd migrate
processes:
  notifyd: exec ../../bin/notifyd
  bookingd: {run: exec ../../bin/bookingd, ready: "http://127.0.0.1:$PORT/readyz"}
order: |
  send() { curl --silent --show-error --fail --output /dev/null "$@"; }
  send --data "{\"id\": \"b$N\", \"recipient\": \"$EMAIL\", \"event\": \"Concert $N\"}" http://127.0.0.1:$PORT/bookings &&
    send --request POST http://127.0.0.1:$PORT/bookings/b$N/confirm
cancel: curl --silent --show-error --fail --request POST http://127.0.0.1:$PORT/bookings/b$N/cancel
expect: psql -Atc "select recipient from bookings where status = 'CONFIRMED'"
flood: |
  seq -f '{"to": "reader%.0f@example.com", "data": {"headline": "Half price", "text": "Tonight only."}}' 5000 > $RUN_DIR/readers.ndjson
  ../../bin/notifyd campaign send offer --template offer --file $RUN_DIR/readers.ndjson
