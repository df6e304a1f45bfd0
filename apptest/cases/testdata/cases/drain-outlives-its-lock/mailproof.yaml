# within is far shorter than the backlog takes: the delays do not count against it.
prepare: python3 app.py prepare
processes:
  worker: python3 app.py work
order: python3 app.py order
quiet: 2s
within: 15s
