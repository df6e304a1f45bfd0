services: [postgres]
env: {DEFECT: deletes-all, PAUSE: "0.6"}
prepare: python3 app.py prepare
processes:
  worker: python3 app.py work
order: python3 app.py order $EMAIL
orders: 10
quiet: 1s
within: 10s
