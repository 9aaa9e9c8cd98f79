# SPDX-License-Identifier: Apache-2.0
# Interprets cloud-init's formats for the script "nocloud".

def items: if type == "array" then .[] else . end | values;
def mapping: if type == "object" then . else error("expected \"key: value\", but found a \(type)") end;
def within($file; f): [try f catch error("\($file): \(.)")][];
def ignored(f): f | "ignored \(.)";

# Extracts the YAML documents from the text of user-data, which may be a MIME archive.
def cloud_config:
  if test("\\A\\s*(---\\s+)?(#cloud-config(\\s|\\z)|\\z)") then .
  elif test("\\A\\s*#!") then "scripts: true"
  else
    (capture("multipart/mixed;\\s*boundary=\"?(?<text>[^\"\n]+)"; "i").text //
      error("user-data: the first line must be #cloud-config")) as $boundary
    | split("\n--" + $boundary)
    | if last | startswith("--") then .[1:-1][] else error("user-data: the archive is truncated") end
    | split("\n\n") | .[0] as $header | .[1:] | join("\n\n")
    | if $header | test("encoding: *base64"; "i") then gsub("\\s"; "") | @base64d else . end
    | "---", if $header | test("text/cloud-config(?!-)") then . else cloud_config end
  end;

def key_lines:
  items | if type == "string" then . else error("an SSH key is not a string; put it in quotes") end
  | split("\n")[] | select(test("^\\s*(#|$)") | not) | "operators \(.)";

def user_keys:
  ., ((.user, .users) | .. | objects) | (.ssh_authorized_keys, ."ssh-authorized-keys") | key_lines;

def host_name:
  values | tostring
  | if test("\\A[A-Za-z0-9][A-Za-z0-9_-]{0,62}(\\.|\\z)") then "hostname \(split(".")[0])"
    else error("\(tojson) is not a host name of up to 63 letters, digits and hyphens") end;

def prefix_length:
  tostring | . as $mask
  | if contains(".") | not then . else
      first(range(33) | . as $bits | select($mask ==
        ([range(4) | 256 - pow(2; [0, 8 * . + 8 - $bits, 8] | sort[1]) | tostring] | join(".")))) //
      error("\(tojson) is not a netmask")
    end;

def cidr($mask): split("/") | [.[0], (.[1] // $mask | values | prefix_length)] | join("/");
def is_default: .to // .destination // .network // "" | test("^(default|(0\\.0\\.0\\.0|::)(/0)?)$");

# Both versions of network-config become a list of interfaces, with the field names of version 2.
def version1:
  [.config // error("\"config\" is missing") | items | mapping] as $all
  | $all[] | select(.type | IN("nameserver", "route", "loopback") | not)
  | [.subnets | items | mapping] as $subnets
  | {id: .name, kind: .type, match: {macaddress: .mac_address}, mtu, link: .vlan_link, vlan: .vlan_id,
     interfaces: .bond_interfaces, parameters: {mode: (.params | ."bond-mode" // .bond_mode)},
     addresses: [$subnets[] | select(.type // "" | test("^(dhcp[46]?|ipv6_.*|manual)$") | not)
       | (.netmask // .prefix) as $mask
       | .address // error("a subnet of type \(.type) has no address") | cidr($mask)],
     routes: [($subnets[] | {to: "default", via: (.gateway | values)}, (.routes | items)),
       ($all[] | select(.type == "route"))],
     dns: [$subnets[].dns_nameservers, ($all[] | select(.type == "nameserver").address) | items]};

def version2:
  del(.version, .renderer) | to_entries[] | .key as $section
  | .value | values | mapping | del(.renderer) | to_entries[] | .key as $id | .value // {} | mapping
  | . + {id: $id, vlan: .id, dns: [.nameservers | values | mapping.addresses | items],
     kind: ({ethernets: "physical", bonds: "bond", vlans: "vlan"}[$section] // $section),
     addresses: [.addresses | items | (objects | keys[]) // tostring | cidr(null)],
     routes: [{to: "default", via: (.gateway4, .gateway6 | values)}, (.routes | items)],
     unknown: (keys - ["addresses", "dhcp4", "dhcp6", "gateway4", "gateway6", "id", "interfaces",
       "link", "match", "nameservers", "optional", "parameters", "routes", "set-name"])};

# A drive often has another distribution's name for a port, which is unambiguous if there is only one.
def port:
  ($ARGS.named.ports | split("\n")) as $ports | (.match.name // .id) as $name
  | if .match.macaddress then
      (.match.macaddress | ascii_downcase) as $mac
      | first($ARGS.named.links[] | select((.permaddr // .address) == $mac).ifname
        | select(IN($ports[]))) // error("no port has the MAC address \($mac)")
    else
      [$ports[] | select(($ports | length) == 1 or
        test("^\($name | split("*") | join(".*") | split("?") | join("."))$"))]
      | if length == 1 then .[0]
        else error("\($name | tojson) must match one of the ports \($ports | join(", "))") end
    end;

def device($all):
  def find: . as $id | first($all[] | select(.id == $id and .kind != "vlan")) //
    error("the interface \(tojson) is not defined");
  if .kind == "vlan" then "vlan = \(.vlan)", (.link | find | device($all))
  elif .kind == "bond" then
    "bond = \([.interfaces | items | find | port] | join(" "))",
    "bond_mode = \(.parameters.mode | values | if . == "802.3ad" then "lacp" else . end)"
  else "port = \(port)" end;

# The appliance has one static address. Prefer one with a gateway, then IPv4. Other ports use DHCP.
def management:
  . as $all
  | [.[] | (.addresses[] // null) as $address | . + {address: $address, gateway:
      [.routes[] | select($address and is_default)
        | .via // .gateway // error("the default route has no gateway")
        | tostring | select(contains(":") == ($address | contains(":")))][0]}]
  | sort_by(.address == null, .gateway == null, (.address // "" | contains(":")),
      .kind != "vlan", .kind != "bond")
  | ignored(.[1:][].address | values),
    (.[0] | values
      | ignored((.unknown | items), (select(.mtu) | "mtu"),
          (.gateway as $used | .routes[] | (.via // .gateway) as $via
            | select(is_default and $via == $used | not) | "route:\($via)")),
        "network " + ("address = \(.address // "dhcp")", "gateway = \(.gateway | values)",
          # Proxmox passes on the name servers of its host, even those that only the host can reach.
          (.dns | map(select(test("^127\\.|^::1$|%") | not)) | select(length > 0) | "dns = \(join(" "))"),
          (select(.address or .kind != "physical") | device($all))));

def network:
  mapping | .network // . | select(. != {} and .config != "disabled")
  | [if "\(.version)" == "1" then version1 elif "\(.version)" == "2" then version2
     else error("the version is \(.version // "missing"), but must be 1 or 2") end
     | if .kind | IN("physical", "bond", "vlan") then .
       else error("\(.kind | tojson) is not supported; use Ethernet ports, a bond or a VLAN") end]
  | management;

# Prints "FILE LINE" for each line of the appliance's files, once.
def files:
  def documents: .[] | select(IN(null, "") | not) | mapping;
  within("user-data"; [$ARGS.named.user | documents]) as $user
  | within("meta-data"; [$ARGS.named.meta | documents] | add) as $meta
  | reduce (
      within("user-data"; $user[] | user_keys, ignored(keys[] | select(test(
        "^(ssh.authorized.keys|users?|hostname|fqdn|manage_etc_hosts|chpasswd|package_upgrade)$") | not))),
      within("meta-data"; $meta | (."public-keys" | .. | scalars | key_lines),
        (select(."network-interfaces" // .interfaces) | error("move the interfaces to network-config")),
        (select(.seedfrom) | error("\"seedfrom\" is not supported; put the files on the drive"))),
      (within("user-data"; $user | add | .hostname // .fqdn | host_name) //
        within("meta-data"; $meta | ."local-hostname" // .hostname | host_name)),
      within("network-config"; $ARGS.named.network | documents | network)
    ) as $line ([]; . + ([$line] - .))
  | .[] | split("\n") | join("?");
