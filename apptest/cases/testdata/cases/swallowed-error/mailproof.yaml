services: [postgres]
prepare: python3 app.py prepare
processes:
  worker: {run: python3 app.py work, single: yes}
order: python3 app.py order $EMAIL
quiet: 1s
within: 10s
expect: psql -Atc "select email from tickets"
