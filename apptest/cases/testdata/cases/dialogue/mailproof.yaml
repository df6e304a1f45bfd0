prepare: python3 app.py prepare
processes:
  worker: {run: exec python3 app.py work, single: yes}
order: python3 app.py order $EMAIL
handed-over: python3 app.py handed-over
quiet: 2s
within: 10s
allow: {unavoidable: 0}
