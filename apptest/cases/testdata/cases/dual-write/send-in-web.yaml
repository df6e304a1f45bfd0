env: {DEFECT: send-in-web}
services: [postgres]
prepare: python3 app.py prepare
processes:
  web: {run: python3 app.py web, ready: "http://127.0.0.1:$PORT/"}
order: curl --fail --silent --data "$EMAIL" http://127.0.0.1:$PORT/orders
orders: 6
quiet: 2s
within: 10s
