// What a Prometheus exporter asks at each scrape: all topics with their offsets and settings, and all groups with their offsets.
package main

import (
	"errors"

	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"
)

const (
	latestOffset   = -1
	earliestOffset = -2
)

func (c *company) export() {
	client := c.connect("exporter")
	c.repeat(*pace, func() { c.figures.measure("scrape", "exporter", func() error { return c.scrape(client) }) })
}

func (c *company) scrape(client *kgo.Client) error {
	listed, err := kmsg.NewPtrListGroupsRequest().RequestWith(background, client)
	if err != nil {
		return err
	}
	groups, settings := kmsg.NewPtrDescribeGroupsRequest(), kmsg.NewPtrDescribeConfigsRequest()
	for _, group := range listed.Groups {
		groups.Groups = append(groups.Groups, group.Group)
	}
	for _, topic := range c.topics {
		settings.Resources = append(settings.Resources, kmsg.DescribeConfigsRequestResource{ResourceType: kmsg.ConfigResourceTypeTopic, ResourceName: topic})
	}
	requests := []kmsg.Request{kmsg.NewPtrMetadataRequest(), c.listOffsets(earliestOffset), c.listOffsets(latestOffset), groups, c.fetchOffsets(), settings}
	for _, request := range requests {
		_, failure := client.Request(background, request)
		err = errors.Join(err, failure)
	}
	return err
}

func (c *company) listOffsets(timestamp int64) *kmsg.ListOffsetsRequest {
	request, partition := kmsg.NewPtrListOffsetsRequest(), kmsg.NewListOffsetsRequestTopicPartition()
	partition.Timestamp = timestamp
	for _, topic := range c.topics {
		request.Topics = append(request.Topics, kmsg.ListOffsetsRequestTopic{Topic: topic, Partitions: []kmsg.ListOffsetsRequestTopicPartition{partition}})
	}
	return request
}

func (c *company) fetchOffsets() *kmsg.OffsetFetchRequest {
	request, group := kmsg.NewPtrOffsetFetchRequest(), kmsg.NewOffsetFetchRequestGroup()
	for index := 0; index < len(c.topics); index += *topicsEach {
		group.Group = c.ledgers[c.topics[index]].group
		request.Groups = append(request.Groups, group)
	}
	return request
}
