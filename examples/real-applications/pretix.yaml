# pretix 2026.8.0. Install it and gunicorn with pip, and copy pretix-seed.py and pretix-cron.py beside this file.
# The flow is a free order through the API; the email has the order's link, a PDF ticket and a calendar file.
env:
  PRETIX_PRETIX_URL: http://127.0.0.1:$PORT
  PRETIX_PRETIX_DATADIR: $RUN_DIR
  DATA_DIR: $RUN_DIR
  PRETIX_DATABASE_BACKEND: postgresql
  PRETIX_DATABASE_HOST: $PGHOST
  PRETIX_DATABASE_PORT: $PGPORT
  PRETIX_DATABASE_NAME: $PGDATABASE
  PRETIX_DATABASE_USER: $PGUSER
  PRETIX_DATABASE_PASSWORD: $PGPASSWORD
  PRETIX_REDIS_LOCATION: redis://$REDIS_HOST:$REDIS_PORT/0
  PRETIX_CELERY_BROKER: redis://$REDIS_HOST:$REDIS_PORT/1
  PRETIX_CELERY_BACKEND: redis://$REDIS_HOST:$REDIS_PORT/2
  PRETIX_MAIL_FROM: tickets@shop.example.com
  PRETIX_MAIL_HOST: $SMTP_HOST
  PRETIX_MAIL_PORT: $SMTP_PORT
services: [postgres, redis]
prepare: python -m pretix migrate && python -m pretix shell -c "exec(open('pretix-seed.py').read())"
start-timeout: 3m
processes:
  worker: celery -A pretix.celery_app worker -c 1 -l info
  cron: python pretix-cron.py
  web: {run: "gunicorn pretix.wsgi --threads 4 -t 120 -b 127.0.0.1:$PORT", ready: "http://127.0.0.1:$PORT/healthcheck/"}
order: |
  curl -fsS -o /dev/null -H 'Authorization: Token testtoken' -H "X-Idempotency-Key: order-$N" \
    --json "{\"email\":\"$EMAIL\",\"locale\":\"en\",\"send_email\":true,\"payment_provider\":\"free\",\"positions\":[{\"item\":1}]}" \
    http://127.0.0.1:$PORT/api/v1/organizers/hall/events/concert/orders/
expect: psql -Atc 'select email from pretixbase_order'
pending: psql -Atc "select count(*) from pretixbase_outgoingmail where status in ('queued', 'inflight', 'awaiting_retry')"
open: curl -fsSL -o /dev/null "$LINK"
idempotent: yes
returning: yes
