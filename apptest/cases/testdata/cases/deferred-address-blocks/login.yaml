env: {LOGIN: "1"}
services: [postgres]
prepare: python3 shop.py prepare
processes:
  worker: exec python3 shop.py worker
  web: {run: exec python3 shop.py web, ready: "http://127.0.0.1:$PORT"}
order: curl -fsS -X POST 127.0.0.1:$PORT/$N/$EMAIL
expect: psql -Atc 'select email from orders'
quiet: 2s
within: 15s
