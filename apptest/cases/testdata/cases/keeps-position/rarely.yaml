services: [postgres]
env: {POLL: "6"}
prepare: python3 app.py migrate
processes:
  web: {run: python3 app.py web, ready: "http://127.0.0.1:$PORT/"}
  relay: python3 app.py relay
order: curl -fsS 127.0.0.1:$PORT/$EMAIL
orders: 10
quiet: 7s
within: 15s
