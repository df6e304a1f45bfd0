# step-fails breaks the release of the lock, which the job also makes when it has nothing to send.
services: [postgres]
prepare: python3 app.py prepare
processes:
  queue: {run: python3 app.py send, again: 300ms, single: yes}
order: python3 app.py order $EMAIL
expect: psql -Atc 'select email from orders'
pending: psql -Atc 'select count(*) from outbox'
quiet: 1s
within: 5s
