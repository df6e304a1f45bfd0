env: {NOTICE: "Your order {}", BACKOFF: 300}
prepare: python3 app.py migrate
processes:
  worker: python3 app.py worker
order: python3 app.py order
cancel: python3 app.py cancel
orders: 6
grace: 2s
quiet: 2s
expect: python3 app.py expect
