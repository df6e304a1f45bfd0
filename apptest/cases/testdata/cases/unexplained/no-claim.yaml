services: [postgres]
env: {DEFECT: no-claim, CHILDREN: "2", PAUSE: "0.2"}
prepare: python3 app.py prepare
processes:
  worker: python3 app.py work
order: python3 app.py order $EMAIL
orders: 10
quiet: 1s
within: 6s
