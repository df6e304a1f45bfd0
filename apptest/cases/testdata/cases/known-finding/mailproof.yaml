order: python3 app.py $EMAIL
orders: 6
allow: {lost: 6}
quiet: 1s
within: 8s
