prepare: python3 html_sent_as_text.py migrate
processes:
  worker: python3 html_sent_as_text.py worker
order: python3 html_sent_as_text.py order $N $EMAIL
expect: python3 html_sent_as_text.py expect
pending: python3 html_sent_as_text.py pending
orders: 10
quiet: 2s
within: 15s
idempotent: no
returning: yes
