name: shop
services:
  database:
    image: &image alpine:3.22
    command: sleep 1h
    init: true
    volumes: ["real:/data"]
  worker:
    image: *image
    command: sh /shop/worker.sh
    container_name: shop-worker # a second container of this name cannot exist
    ports: ["127.0.0.1:47025:80"]
    environment: {EMAIL_HOST: mail.example.com, EMAIL_PORT: "25"}
    volumes: [".:/shop", "orders:/orders"]
    depends_on: [database]
volumes:
  orders:
  real: {external: true}
