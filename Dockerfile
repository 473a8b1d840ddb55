# syntax=docker/dockerfile:1
#
# Bayou as a small image that runs without privileges on a read-only root file system.
#
#   docker build -t bayou:0.12.0 .
#   docker run --rm --read-only -v /tmp -p 127.0.0.1:9092:9092 -p 127.0.0.1:9644:9644 -v bayou-data:/var/lib/bayou bayou:0.12.0 --http-api write
#
# `--http-api write` lets the console show and change records without a password, so the ports are published to this machine only.
# On S3 nothing is kept on a disk: pass --store s3://bucket/prefix and the AWS variables, and leave bayou-data out. /tmp is for SQL.

# Another base needs the same Node, npm and glibc.
ARG BASE=node:26.15.1-slim

# Builds dist/ as the npm package has it: the compiled broker and the console.
FROM $BASE AS build
WORKDIR /build
COPY package.json package-lock.json .npmrc ./
RUN npm ci --ignore-scripts
COPY . .
RUN npm run prepare

# What it runs with.
FROM $BASE AS dependencies
WORKDIR /build
COPY package.json package-lock.json .npmrc ./
RUN npm ci --omit=dev --ignore-scripts && rm -rf node_modules/.bin

FROM $BASE
LABEL org.opencontainers.image.title=bayou org.opencontainers.image.version=0.12.0 org.opencontainers.image.licenses=Apache-2.0
# The allocator: see bin/bayou.js.
ENV NODE_ENV=production MALLOC_ARENA_MAX=1 MALLOC_MMAP_THRESHOLD_=4194304
# Neither is needed to run, and less is there to be attacked.
RUN rm -rf /usr/local/lib/node_modules /usr/local/bin/npm /usr/local/bin/npx /usr/local/bin/corepack /usr/local/bin/yarn* /opt/yarn* \
  && install -d -o 65532 -g 65532 -m 0750 /var/lib/bayou \
  && ln -s /opt/bayou/bin/bayou.js /usr/local/bin/bayou
WORKDIR /opt/bayou
COPY --from=dependencies /build/node_modules ./node_modules
COPY --from=build /build/dist ./dist
COPY package.json LICENSE ./
COPY bin ./bin
COPY lib ./lib
# A number, so that an orchestrator can see that it is not root.
USER 65532:65532
VOLUME /var/lib/bayou
EXPOSE 9092 9644
# As flags, these would replace the settings of a file or of other variables.
ENV BAYOU_FALLBACK_STORE=/var/lib/bayou BAYOU_FALLBACK_LISTEN=0.0.0.0:9092 BAYOU_FALLBACK_ADVERTISE=127.0.0.1:9092
STOPSIGNAL SIGTERM
HEALTHCHECK --interval=10s --timeout=5s --start-period=60s \
  CMD ["node", "-e", "fetch('http://127.0.0.1:9644/health/ready').then(answer => process.exit(answer.ok ? 0 : 1), () => process.exit(1))"]
# node is process 1 and handles its signals itself, and waits for the processes of its SQL queries. Its heap: see bin/bayou.js.
ENTRYPOINT ["node", "--max-semi-space-size=16", "--semi-space-growth-factor=1", "dist/src/main.js", "serve", "--http", "0.0.0.0:9644"]
