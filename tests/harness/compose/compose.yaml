services:
  migrate:
    image: 192.0.2.3:5000/wiki
    command: migrate
    env_file: .env
    volumes: [data:/data]
  web:
    image: 192.0.2.3:5000/wiki
    container_name: wiki-web
    command: serve
    restart: always
    env_file: .env
    ports: ["8080:8080", "5353:53/udp"]
    volumes: [data:/data, /srv/uploads:/uploads]
    depends_on:
      migrate: {condition: service_completed_successfully}
volumes:
  data:
