// One login of franz-go or Sarama, proven by a topic that the client creates:
//
//	clients franz-go|sarama login BOOTSTRAP TOPIC MECHANISM USER PASSWORD CA_FILE
//
// Sarama logs in with PLAIN, after the old SaslHandshake 0, and with OAUTHBEARER, whose token is the password.
package main

import (
	"context"
	"crypto/tls"
	"crypto/x509"
	"fmt"
	"os"
	"time"

	"github.com/IBM/sarama"
	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"
	"github.com/twmb/franz-go/pkg/sasl"
	"github.com/twmb/franz-go/pkg/sasl/oauth"
	"github.com/twmb/franz-go/pkg/sasl/plain"
	"github.com/twmb/franz-go/pkg/sasl/scram"
)

func login(library, bootstrap, topic, mechanism, user, password, caFile string) error {
	pem, err := os.ReadFile(caFile)
	if err != nil {
		return err
	}
	roots := x509.NewCertPool()
	roots.AppendCertsFromPEM(pem)
	secure := &tls.Config{RootCAs: roots}
	if library == "sarama" {
		return loginSarama(bootstrap, topic, mechanism, user, password, secure)
	}
	mechanisms := map[string]sasl.Mechanism{
		"OAUTHBEARER":   oauth.Auth{Token: password}.AsMechanism(),
		"PLAIN":         plain.Auth{User: user, Pass: password}.AsMechanism(),
		"SCRAM-SHA-256": scram.Auth{User: user, Pass: password}.AsSha256Mechanism(),
		"SCRAM-SHA-512": scram.Auth{User: user, Pass: password}.AsSha512Mechanism(),
	}
	client, err := kgo.NewClient(kgo.SeedBrokers(bootstrap), kgo.DialTLSConfig(secure), kgo.SASL(mechanisms[mechanism]), kgo.RequestRetries(0))
	if err != nil {
		return err
	}
	defer client.Close()
	ctx, cancel := context.WithTimeout(context.Background(), 20*time.Second)
	defer cancel()
	request := kmsg.NewPtrCreateTopicsRequest()
	wanted := kmsg.NewCreateTopicsRequestTopic()
	wanted.Topic, wanted.NumPartitions, wanted.ReplicationFactor = topic, 1, 1
	request.Topics = append(request.Topics, wanted)
	answer, err := request.RequestWith(ctx, client)
	if err == nil && answer.Topics[0].ErrorCode != 0 {
		err = fmt.Errorf("error code %d", answer.Topics[0].ErrorCode)
	}
	return err
}

type token string

func (value token) Token() (*sarama.AccessToken, error) {
	return &sarama.AccessToken{Token: string(value)}, nil
}

func loginSarama(bootstrap, topic, mechanism, user, password string, secure *tls.Config) error {
	config := sarama.NewConfig()
	config.Net.TLS.Enable, config.Net.TLS.Config = true, secure
	config.Net.SASL.Enable, config.Net.SASL.User, config.Net.SASL.Password = true, user, password
	config.Net.SASL.Mechanism, config.Net.SASL.Version = sarama.SASLTypePlaintext, sarama.SASLHandshakeV0
	if mechanism == sarama.SASLTypeOAuth {
		config.Net.SASL.Mechanism, config.Net.SASL.Version = sarama.SASLTypeOAuth, sarama.SASLHandshakeV1
		config.Net.SASL.TokenProvider = token(password)
	}
	config.ApiVersionsRequest = false
	config.Metadata.Retry.Max = 0
	admin, err := sarama.NewClusterAdmin([]string{bootstrap}, config)
	if err != nil {
		return err
	}
	defer admin.Close()
	return admin.CreateTopic(topic, &sarama.TopicDetail{NumPartitions: 1, ReplicationFactor: 1}, false)
}
