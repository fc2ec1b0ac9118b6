"""Receives notifications with oslo.messaging, as Ceilometer's agent does, and prints each as JSON.

    consume.py URL EXCHANGE TOPIC COUNT
"""
import json
import os
import sys
import threading

import oslo_messaging
from oslo_config import cfg

url, exchange, topic, count = sys.argv[1:]
received = threading.Semaphore(0)


class Endpoint:
    def info(self, context, publisher_id, event_type, payload, metadata):
        print(json.dumps(dict(metadata, publisher_id=publisher_id, event_type=event_type, payload=payload)), flush=True)
        received.release()


oslo_messaging.get_notification_listener(
    oslo_messaging.get_notification_transport(cfg.CONF, url), [oslo_messaging.Target(exchange=exchange, topic=topic)],
    [Endpoint()], executor='threading').start(override_pool_size=1)
os._exit(0 if all(received.acquire(timeout=60) for _ in range(int(count))) else 1)
