services: [postgres]
prepare: python3 app.py prepare
processes:
  queue: {run: python3 app.py send, again: 300ms}
order: python3 app.py order $EMAIL
pending: psql -Atc 'select count(*) from mail_queue'
outage: 40m
orders: 3
quiet: 1s
within: 5s
