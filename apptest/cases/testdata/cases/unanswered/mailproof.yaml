# After an error, the email goes to a route that the fake does not have.
order: |
  send() {
    curl -fsS "$RESEND_BASE_URL/$1" -H "Authorization: Bearer $RESEND_API_KEY" -H 'Content-Type: application/json' \
      -d '{"from": "shop@shop.test", "to": "'$EMAIL'", "subject": "Your order", "text": "Thank you."}'
  }
  send emails || send broadcasts || true
orders: 3
quiet: 1s
within: 5s
