"""The Python programs of docs/broker/clients.md. The brokers are in $VARVE_BROKER."""

import os

import clients_guide
import confluent_kafka


class PythonGuide(clients_guide.Guide):
    def test_programs(self):
        self.assertIn(f"pip install confluent-kafka=={confluent_kafka.__version__}\n",
                      clients_guide.PAGE)
        self.set_up(os.environ["VARVE_BROKER"])
        self.check_producer("Python")
        self.check_consumer("Python")
        self.check_worker("Work a queue in Python")
