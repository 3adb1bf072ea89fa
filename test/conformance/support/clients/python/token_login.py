"""librdkafka logs in by OAUTHBEARER with client credentials (OIDC), proven by a topic that it creates.

    token_login.py BOOTSTRAP TOPIC TOKEN_URL CLIENT SECRET CA_FILE
"""

import sys

from confluent_kafka.admin import AdminClient, NewTopic

bootstrap, topic, token_url, client, secret, ca_file = sys.argv[1:]
errors = []
admin = AdminClient(
    {
        "bootstrap.servers": bootstrap,
        "security.protocol": "SASL_SSL",
        "ssl.ca.location": ca_file,
        "sasl.mechanism": "OAUTHBEARER",
        "sasl.oauthbearer.method": "oidc",
        "sasl.oauthbearer.token.endpoint.url": token_url,
        "sasl.oauthbearer.client.id": client,
        "sasl.oauthbearer.client.secret": secret,
        "error_cb": errors.append,
    }
)
try:
    admin.create_topics([NewTopic(topic, 1, 1)], request_timeout=10)[topic].result(12)
except Exception as error:
    sys.exit(f"{error}: {errors}")
