env: {USERS: "20"}
quiet: 1s
within: 6s
idempotent: no
returning: yes
processes:
  web: {run: python3 app.py, ready: "http://127.0.0.1:$PORT/"}
order: curl -fsS -X POST 127.0.0.1:$PORT/$EMAIL
