services: [postgres]
prepare: python3 shop.py prepare
processes:
  worker: {run: exec python3 shop.py worker, single: yes}
  web: {run: exec python3 shop.py web, ready: "http://127.0.0.1:$PORT"}
order: curl -fsS -X POST 127.0.0.1:$PORT/$N/$EMAIL
expect: psql -Atc 'select email from orders'
returning: yes
quiet: 2s
within: 15s
