# A shop that requests its receipts in SQL. monolithd must be on the PATH.
env:
  MONOLITHD_DATABASE_URL: $POSTGRES_URL
  MONOLITHD_SMTP_ADDR: $SMTP_HOST:$SMTP_PORT
  MONOLITHD_HTTP_ADDR: 127.0.0.1:$PORT
  MONOLITHD_HTTP_AUTH: loopback
  MONOLITHD_MAIL_FROM: shop@example.test
  MONOLITHD_TEMPLATES: emails
  MONOLITHD_POLICY: at-most-once
  MONOLITHD_RETRY_DELAYS: 2s,4s,8s,16s   # the defaults would take too long here
  MONOLITHD_SEND_DEADLINE: 3s
  MONOLITHD_LEASE: 6s
services: [postgres]
prepare: monolithd migrate && psql -c "create table orders (id integer primary key, email text not null)"
processes:
  monolithd: {run: exec monolithd, ready: "http://127.0.0.1:$PORT/readyz"}
order: |
  psql -v ON_ERROR_STOP=1 --single-transaction \
    -c "insert into orders values ($N, '$EMAIL') on conflict do nothing" \
    -c "select mailproof.request_email(json_build_object(
          'key', 'receipt-$N', 'to', '$EMAIL', 'template', 'receipt', 'data', json_build_object('order', $N)))"
expect: psql -Atc "select email from orders"
handed-over: |
  psql -Atc "select email from orders where mailproof.email_status('receipt-' || id) ->> 'status' in ('UNKNOWN', 'DEAD')"
allow: {unavoidable: 0}   # no duplicate, whatever happens
