// Connects to the leader of a Baton cluster, and reconnects after a failure.
'use strict';

const fs = require('node:fs');
const net = require('node:net');
const tls = require('node:tls');
const stompit = require('stompit');

const brokers = process.env.BROKERS || '127.0.0.1:61613,127.0.0.1:61623,127.0.0.1:61633';
const { BROKER_USER: login, BROKER_PASSWORD: passcode = '', TLS_CA: caFile } = process.env;
const ca = caFile && fs.readFileSync(caFile);

// A frozen node accepts the connection but does not reply, so the socket needs a timeout.
function openSocket({ host, port }, onOpen) {
  const socket = (caFile ? tls : net).connect({ host, port, ca, timeout: 5000 }, onOpen);
  return socket.on('timeout', () => socket.destroy(new Error('connection timed out')));
}

// connect calls onConnect(client) for the first connection and after each reconnect.
module.exports = function connect(onConnect) {
  const failover = new stompit.ConnectFailover(brokers.split(',').map((a) => `tcp://${a}`), {
    maxReconnectDelay: 500,
    connect: {
      connect: openSocket,
      heartbeatDelayMargin: 2000,
      connectHeaders: { 'heart-beat': '2000,2000', ...(login && { login, passcode }) },
    },
  });
  failover.on('error', (error) => {
    // After a refused login, stompit would try only the other nodes, and never find the leader.
    if (error.isApplicationError?.()) throw error;
    console.error(error.message);
  });
  failover.connect((error, client, reconnect, server) => {
    if (error) throw error;
    const { host, port } = server.serverProperties.connectOptions;
    console.error(`connected to ${host}:${port}`);
    // stompit does not expose the headers of an ERROR frame, so every error causes a retry.
    client.on('error', (cause) => {
      console.error(`${host}:${port}: ${cause.message}`);
      setTimeout(reconnect, cause.isApplicationError?.() ? 1000 : 0);
    });
    onConnect(client);
  });
};
