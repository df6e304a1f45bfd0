services: [postgres, mysql, redis, kafka, rabbitmq]
processes:
  web: {run: python3 app.py, ready: "http://127.0.0.1:$PORT/"}
order: curl -fsS -X POST 127.0.0.1:$PORT/$EMAIL
orders: 20
quiet: 1s
failed-order-is-void: yes
