services: [postgres]
prepare: python3 app.py prepare
processes:
  worker: exec python3 app.py worker
order: psql -c "insert into mails (email) values ('$EMAIL')"
orders: 8
quiet: 1s
within: 10s
