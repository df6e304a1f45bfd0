prepare: python3 app.py migrate
processes:
  web: {run: python3 app.py web, ready: "http://127.0.0.1:$PORT/"}
order: curl --fail --silent --data "email=$EMAIL" http://127.0.0.1:$PORT/orders
quiet: 2s
within: 30s
expect: python3 app.py expect
