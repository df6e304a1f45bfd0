services: [postgres]
prepare: python3 app.py prepare
order: python3 app.py order $EMAIL
open: python3 app.py open "$LINK"
idempotent: yes
failed-order-is-void: yes
orders: 8
quiet: 1s
within: 5s
