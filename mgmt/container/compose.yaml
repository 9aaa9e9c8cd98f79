# SPDX-License-Identifier: Apache-2.0
# Three Cairn nodes on one host; see docs/guides/compose.md.
name: cairn

x-environment: &environment
  CAIRN_NODES: cairn-0,cairn-1,cairn-2
  CAIRN_SETTINGS: ${CAIRN_SETTINGS:-}

x-node: &node
  image: ${CAIRN_IMAGE:-cairn:0.8.0}
  environment: *environment
  restart: unless-stopped
  stop_grace_period: 30s
  read_only: true
  tmpfs: ["/run/cairn:mode=0700,uid=10001,gid=10001"]
  cap_drop: [ALL]
  security_opt: ["no-new-privileges:true"]
  depends_on:
    secrets:
      condition: service_completed_successfully
  healthcheck:
    test: [CMD, cairnctl, api, /v1/health]
    interval: 5s
    start_period: 1m

services:
  # Creates the cluster ID, the key file and the Redis password unless they exist.
  secrets:
    image: ${CAIRN_IMAGE:-cairn:0.8.0}
    command: [secrets, /etc/cairn/secrets]
    network_mode: none
    volumes: ["secrets:/etc/cairn/secrets"]
  cairn-0:
    <<: *node
    hostname: cairn-0
    ports: ["127.0.0.1:6379:6379"]
    volumes: ["data-0:/var/lib/cairn", "secrets:/etc/cairn/secrets:ro"]
  cairn-1:
    <<: *node
    hostname: cairn-1
    ports: ["127.0.0.1:6380:6379"]
    volumes: ["data-1:/var/lib/cairn", "secrets:/etc/cairn/secrets:ro"]
  cairn-2:
    <<: *node
    hostname: cairn-2
    ports: ["127.0.0.1:6381:6379"]
    volumes: ["data-2:/var/lib/cairn", "secrets:/etc/cairn/secrets:ro"]

volumes:
  secrets:
  data-0:
  data-1:
  data-2:
