services: [redis]
orders: 4
quiet: 1s
within: 6s
processes:
  web: {run: python3 app.py, ready: "http://127.0.0.1:$PORT/"}
order: curl -fsS -X POST 127.0.0.1:$PORT/$EMAIL
