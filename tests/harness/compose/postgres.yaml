# The data is in the anonymous volume that the image declares.
services:
  db:
    image: 192.0.2.3:5000/postgres
    command: database
    restart: unless-stopped
    stop_signal: SIGINT
    healthcheck: {test: pg_isready --host 127.0.0.1 --timeout 20, interval: 1s, retries: 200}
  migrate:
    depends_on:
      db: {condition: service_healthy}
