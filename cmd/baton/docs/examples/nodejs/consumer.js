// Prints and acknowledges the messages of the queue "tasks". Stop it with Ctrl+C.
'use strict';

const connect = require('./connection');

connect((client) => {
  const headers = {
    destination: '/queue/tasks',
    ack: 'client-individual',
    'activemq.prefetchSize': '10',
  };
  client.subscribe(headers, (error, message) => {
    if (error) return; // connection.js reconnects and subscribes again.
    message.readString('utf-8', (readError, body) => {
      if (readError) return; // The message will be redelivered.
      console.log('received', body);
      client.ack(message); // Acknowledge only after the work is done.
    });
  });
});
