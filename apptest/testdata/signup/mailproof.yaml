prepare: python3 app.py migrate
processes:
  web: {run: python3 app.py web, ready: "http://127.0.0.1:$PORT/"}
  worker: {run: python3 app.py worker, single: yes}
order: curl -fsS -X POST "http://127.0.0.1:$PORT/$EMAIL"
orders: 6
open: grep -q "$LINK" "$MAIL_FILE" && [ "${EMAIL%@*}" = "customer$N" ] && curl -fsS "$LINK"
quiet: 2s
within: 15s
