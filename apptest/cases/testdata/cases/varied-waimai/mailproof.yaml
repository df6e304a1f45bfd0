env:
  DB: $RUN_DIR/app.json
processes:
  app: {run: node app.js, ready: "http://127.0.0.1:$PORT/pending"}
order: curl -fsS -X POST -G -d "n=$N" --data-urlencode "email=$EMAIL" "http://127.0.0.1:$PORT/orders"
pending: curl -fsS "http://127.0.0.1:$PORT/pending"
