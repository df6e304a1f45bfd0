prepare: python3 app.py migrate
processes:
  worker: python3 app.py worker
workload: python3 app.py orders
within: 2m
