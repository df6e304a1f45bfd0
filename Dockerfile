# The services and the fake mail servers: bookingd, notifyd, monolithd, mailproof.
FROM golang:1.27-alpine AS build
WORKDIR /src
COPY go.mod go.sum ./
RUN go mod download
COPY . .
RUN CGO_ENABLED=0 go build -trimpath -ldflags=-s -o /out/ ./cmd/... ./system/cmd/...

FROM alpine:3.25
COPY --from=build /out/ /usr/local/bin/
USER nobody
