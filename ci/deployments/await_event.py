"""await_event.py URL TEXT waits for a notification that contains TEXT."""
import sys

import kombu

url, text = sys.argv[1:]
queue = kombu.Connection(url.replace('rabbit:', 'amqp:')).SimpleQueue('notifications.info', no_ack=True, queue_opts={'durable': False})
while text not in str(queue.get(timeout=30).payload):
    pass
