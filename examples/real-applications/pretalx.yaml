# pretalx 2025.2.2. Install 'pretalx[postgres,redis]' and gunicorn into venv, and run pretalx collectstatic.
# Make migrated.sql with pg_dump -O -x, after pretalx migrate and after creating the users
# customer1@shop.example to customer20@shop.example.
env:
  PRETALX_DATA_DIR: $RUN_DIR
  PRETALX_DB_TYPE: postgresql
  PRETALX_DB_NAME: $PGDATABASE
  PRETALX_CELERY_BROKER: $REDIS_URL
  PRETALX_CELERY_BACKEND: $REDIS_URL
  PRETALX_MAIL_HOST: $SMTP_HOST
  PRETALX_MAIL_PORT: $SMTP_PORT
services: [postgres, redis]
domain: shop.example   # pretalx sends nothing to addresses that end with example.com
prepare: |
  echo only-a-test > $RUN_DIR/.secret && psql -q -f migrated.sql
processes:
  web: {run: exec venv/bin/gunicorn pretalx.wsgi -b 127.0.0.1:$PORT --timeout 0, ready: "http://127.0.0.1:$PORT/robots.txt"}
  worker: exec venv/bin/celery -A pretalx.celery_app worker --concurrency 1 -l info
order: |
  token=0123456789abcdef0123456789abcdef
  curl -fsS -o /dev/null -b pretalx_csrftoken=$token -d csrfmiddlewaretoken=$token -d login_email=$EMAIL 127.0.0.1:$PORT/orga/reset/
expect: psql -Atc 'select email from person_user where pw_reset_token is not null'
