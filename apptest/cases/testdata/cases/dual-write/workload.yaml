env: {DEFECT: ack-first}
services: [postgres, redis]
prepare: python3 app.py prepare
processes:
  web: {run: python3 app.py web, ready: "http://127.0.0.1:$PORT/"}
  relay: {run: python3 app.py relay, single: yes}
  worker: {run: python3 app.py work, single: yes}
workload: for i in $(seq 20); do curl --fail --silent --data "c$i@shop.test" http://127.0.0.1:$PORT/orders; done
quiet: 2s
within: 10s
