env: {DEFECT: early-lookup}
services: [postgres, redis]
prepare: python3 app.py prepare
processes:
  web: {run: python3 app.py web, ready: "http://127.0.0.1:$PORT/"}
  relay: {run: python3 app.py relay, single: yes}
  worker: {run: python3 app.py work, single: yes}
order: curl --fail --silent --data "$EMAIL" http://127.0.0.1:$PORT/orders
orders: 8
quiet: 2s
within: 20s # the worker takes over a second for each order
expect: psql -Atc "select email from orders"
