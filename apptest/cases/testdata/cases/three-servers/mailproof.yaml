services: [mysql, kafka, rabbitmq]
prepare: python3 app.py prepare
processes:
  relay: {run: python3 app.py relay, single: yes}
  bridge: {run: python3 app.py bridge, single: yes}
  worker: {run: python3 app.py worker, single: yes}
order: touch "$RUN_DIR/spool/$EMAIL"
orders: 16
quiet: 2s
within: 10s
