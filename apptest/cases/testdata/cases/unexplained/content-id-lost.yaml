services: [postgres]
env: {DEFECT: content-id-lost, IMAGE: "1"}
prepare: python3 app.py prepare
processes:
  worker: python3 app.py work
order: python3 app.py order $EMAIL
orders: 10
quiet: 1s
within: 6s
