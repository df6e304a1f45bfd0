compose: compose.yaml
env: {DEFECT: commit-first, FIXED: "${FIXED:-0}"}
order: docker compose exec -T web wget -q -O - --post-data "$EMAIL" 127.0.0.1:8000/orders
orders: 12
quiet: 2s
within: 10s
expect: docker compose exec -T db psql -U postgres -Atc "select email from orders"
