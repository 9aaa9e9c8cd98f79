/* SPDX-License-Identifier: Apache-2.0 */
#include "mgmt/cairnd/api/api_ports.h"

#include "dataplane/port/netdev_device.h"
#include "mgmt/cairnd/api/api_priv.h"

static const struct counter {
	const char *field, *metric;
	size_t offset;
} counters[] = {
	{ "rx_frames", "cairn_port_received_frames_total", offsetof(struct port_stats, rx_frames) },
	{ "rx_bytes", "cairn_port_received_bytes_total", offsetof(struct port_stats, rx_bytes) },
	{ "rx_dropped", "cairn_port_receive_drops_total", offsetof(struct port_stats, rx_dropped) },
	{ "rx_fill_empty", "cairn_port_fill_ring_empty_total",
	  offsetof(struct port_stats, rx_fill_empty) },
	{ "tx_frames", "cairn_port_sent_frames_total", offsetof(struct port_stats, tx_frames) },
	{ "tx_bytes", "cairn_port_sent_bytes_total", offsetof(struct port_stats, tx_bytes) },
	{ "tx_dropped", "cairn_port_send_drops_total", offsetof(struct port_stats, tx_dropped) },
	{ "tx_jumbo", "cairn_port_sent_jumbo_frames_total", offsetof(struct port_stats, tx_jumbo) },
};

static uint64_t value_of(const struct port_stats *s, const struct counter *counter)
{
	return load_u64((const uint8_t *)s + counter->offset);
}

/* Copies one port, terminating its strings. Returns false after the last port. */
static bool port_at(const struct api_view *view, uint32_t index, struct port_stats *s)
{
	if (!view->region || view->foreign || index == PORT_STATS_MAX)
		return false;
	*s = view->region->port[index];
	s->device[sizeof(s->device) - 1] = 0;
	s->driver[sizeof(s->driver) - 1] = 0;
	s->fallback[sizeof(s->fallback) - 1] = 0;
	return s->device[0] != 0;
}

json_t *api_ports(const struct api_view *view)
{
	json_t *list = json_array();
	struct port_stats s;
	char ip[16];

	for (uint32_t i = 0; port_at(view, i, &s); i++) {
		json_t *port = json_object();

		api_set(port, "device", api_text(s.device));
		api_set(port, "path",
			json_string(netdev_device_path(
				s.role == PORT_MAIN ? view->config->net_device : s.device, s.xdp)));
		api_set(port, "xdp", json_pack("s?", port_stats_xdp(&s)));
		api_set(port, "role", json_string(port_stats_role(&s)));
		api_set(port, "link", json_string(port_stats_link(&s)));
		api_set(port, "peer",
			s.peer_ip ? json_string(config_ip_text(s.peer_ip, ip)) : json_null());
		api_set(port, "driver", api_text(s.driver));
		api_set(port, "mtu", json_integer(s.mtu));
		api_set(port, "queues", json_integer(s.queues));
		api_set(port, "steering", json_string(port_stats_steering(&s)));
		api_set(port, "fallback", s.fallback[0] ? api_text(s.fallback) : json_null());
		for (size_t c = 0; c < ARRAY_LEN(counters); c++)
			api_set(port, counters[c].field, api_number(value_of(&s, &counters[c])));
		must(json_array_append_new(list, port) == 0);
	}
	return list;
}

void api_ports_warn(const struct api_view *view, json_t *list)
{
	struct port_stats s;
	struct problem p;
	char ip[16];

	for (uint32_t i = 0; port_at(view, i, &s); i++) {
		if (s.zero_copy_failed) {
			problem_set(&p, PROBLEM_ZERO_COPY_FAILED,
				    "%s copies its frames, because it stopped delivering them in "
				    "zero-copy mode",
				    s.device);
			must(json_array_append_new(list, api_problem(&p)) == 0);
		}
		if (!s.failed)
			continue;
		if (s.role == PORT_CABLE)
			problem_set(&p, PROBLEM_LINK_FAILED, "the direct link to %s on %s is %s",
				    config_ip_text(s.peer_ip, ip), s.device, port_stats_link(&s));
		else
			problem_set(&p, PROBLEM_LINK_FAILED, "the %s %s is %s",
				    s.role == PORT_MAIN ? "main port" : "bond member", s.device,
				    port_stats_link(&s));
		if (s.link == PORT_MISWIRED)
			problem_cure(&p,
				     "the cable leads to another address; move it, or correct "
				     "device and addr in the [[peer]] block");
		if (s.link == PORT_STALLED)
			problem_cure(
				&p,
				"the dataplane restarts to reinitialise the NIC; if that does "
				"not help, check the kernel log and the switch's flow control");
		if (s.link == PORT_MISSING)
			problem_cure(&p,
				     "restore the device (see cairnctl nic list), then run "
				     "cairnctl node restart NODE");
		must(json_array_append_new(list, api_problem(&p)) == 0);
	}
}

void api_ports_notices(const struct api_view *view, json_t *list)
{
	struct port_stats s;
	struct problem p;

	for (uint32_t i = 0; port_at(view, i, &s); i++) {
		if (s.xdp != PORT_XDP_GENERIC)
			continue;
		problem_set(&p, PROBLEM_XDP_GENERIC,
			    "%s does not bypass the kernel, because its driver refuses XDP: %s",
			    s.device, s.fallback[0] ? s.fallback : "no reason given");
		must(json_array_append_new(list, api_problem(&p)) == 0);
	}
}

void api_ports_metrics(const struct api_view *view, struct exposition *e)
{
	struct port_stats s;
	const char *device = s.device;

	exposition_begin(e, "cairn_port_info");
	for (uint32_t i = 0; port_at(view, i, &s); i++) {
		const char *labels[] = { device, port_stats_role(&s), s.driver,
					 port_stats_steering(&s) };

		exposition_sample(e, labels, 1);
	}
	exposition_begin(e, "cairn_port_up");
	for (uint32_t i = 0; port_at(view, i, &s); i++)
		exposition_sample(e, &device, port_stats_works(&s));
	for (size_t c = 0; c < ARRAY_LEN(counters); c++) {
		exposition_begin(e, counters[c].metric);
		for (uint32_t i = 0; port_at(view, i, &s); i++)
			exposition_sample(e, &device, value_of(&s, &counters[c]));
	}
}
