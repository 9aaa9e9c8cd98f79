# SPDX-License-Identifier: Apache-2.0
"""What a NoCloud drive means to cloud-init. This calls only its parsers and its netplan renderer,
which neither contact a metadata service nor configure the machine."""
import json
import logging
from pathlib import Path
from types import SimpleNamespace

import yaml
from cloudinit import handlers, helpers, sources, ssh_util, user_data, util
from cloudinit.distros import ug_util
from cloudinit.handlers.cloud_config import CloudConfigPartHandler
from cloudinit.handlers.jinja_template import JinjaTemplatePartHandler
from cloudinit.net import eni, netplan, network_state

logging.disable()
network_state.get_interfaces_by_mac = dict  # it would describe the machine that runs the test


def cloud_config(data, meta, directory):
    paths = helpers.Paths({"cloud_dir": directory, "run_dir": directory})
    variables = {"ds": {"meta_data": meta}, "v1": {"instance_id": meta["instance-id"]}}
    for name in "instance-data.json", "instance-data-sensitive.json":
        Path(directory, name).write_text(json.dumps(variables))
    merger = CloudConfigPartHandler(SimpleNamespace(get_ipath=lambda _: None))
    known = helpers.ContentHandlers()
    known.register(merger)
    known.register(JinjaTemplatePartHandler(paths, sub_handlers=[merger]))
    handlers.walk(user_data.UserDataProcessor(paths).process(data), handlers.walker_callback,
                  {"handlers": known, "handlerdir": directory, "handlercount": 0,
                   "frequency": "always", "data": None, "excluded": []})
    return merger.cloud_buf or {}


def keys(config, meta):
    """Returns the options of each key of any user."""
    distro = SimpleNamespace(get_default_user=lambda: {"name": "debian"})
    users, _ = ug_util.normalize_users_groups({"users": ["default"], **config}, distro)
    lines = sources.normalize_pubkey_data(meta.get("public-keys"))
    for owner in config, *users.values():
        lines += owner.get("ssh_authorized_keys", [])
    return {key.base64: key.options or "" for key in map(ssh_util.AuthKeyLineParser().parse, lines)}


def host_name(config, meta):
    def of_source(fqdn=False, metadata_only=False):
        source = SimpleNamespace(metadata=meta)
        if "local-hostname" not in meta:  # it would take the name of this machine
            return sources.DataSourceHostname("", True)
        return sources.DataSource.get_hostname(source, fqdn)

    name = util.get_hostname_fqdn(config, SimpleNamespace(get_hostname=of_source))[0]
    return (name or "").partition(".")[0]


def interfaces(files, meta):
    """Returns the netplan settings of each interface. The networkd renderer would drop on-link."""
    if "network-config" in files:
        config = util.load_yaml(files["network-config"])
        config = config.get("network", config)
    elif "network-interfaces" in meta:
        config = eni.convert_eni_data(meta["network-interfaces"])
    else:
        return {}
    renderer = netplan.Renderer({"features": ["ipv6-mtu"]})
    state = network_state.parse_net_config_data(config, renderer=renderer)
    plan = yaml.safe_load(renderer._render_content(state))["network"]
    return {name: settings for section in plan.values() if isinstance(section, dict)
            for name, settings in section.items()}


def meaning(files, directory):
    meta = util.load_yaml(files["meta-data"])
    config = cloud_config(files["user-data"], meta, directory)
    return keys(config, meta), host_name(config, meta), interfaces(files, meta)
