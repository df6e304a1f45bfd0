services: [redis]
orders: 4
quiet: 2s
processes:
  worker: celery -A app worker -c 1 -l info
order: python3 app.py $EMAIL
env: {DELAY: "80"}
