// Sends each line of standard input to the queue "tasks".
'use strict';

const { randomUUID } = require('node:crypto');
const readline = require('node:readline');
const connect = require('./connection');

let client = null;
let unconfirmed = null;

function transmit() {
  if (!client || !unconfirmed) return;
  const { id, body, onReceipt } = unconfirmed;
  client.send({ destination: '/queue/tasks', 'baton-dedup-id': id }, { onReceipt }).end(body);
}

connect((newClient) => {
  client = newClient;
  client.on('error', () => { client = null; });
  transmit(); // Resend with the same ID after a reconnect.
});

async function main() {
  for await (const body of readline.createInterface({ input: process.stdin })) {
    await new Promise((onReceipt) => {
      unconfirmed = { id: randomUUID(), body, onReceipt };
      transmit();
    });
    unconfirmed = null;
    console.log('confirmed', body);
  }
  process.stdout.write('', () => process.exit()); // Flush the output, then exit.
}

main();
