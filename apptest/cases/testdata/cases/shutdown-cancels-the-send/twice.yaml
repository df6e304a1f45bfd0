services: [postgres]
env: {TWICE: 1}
prepare: python3 app.py prepare
processes:
  worker: exec python3 app.py worker
  web: {run: exec python3 app.py web, ready: "http://127.0.0.1:$PORT"}
order: curl -fsS -X POST 127.0.0.1:$PORT/$N/$EMAIL
expect: psql -Atc 'select email from orders'
