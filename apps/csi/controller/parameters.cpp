#include "apps/csi/controller/parameters.hpp"

#include "apps/dog/arguments/quantities.hpp"
#include "core/cluster/io_limits_rates.hpp"
#include "core/ec/policy.hpp"
#include "runtime/backup/error.hpp"

namespace sd::csi {

namespace {

bool is_for_kubernetes(const std::string& key) { return key.starts_with("csi.storage.k8s.io/"); }

std::uint32_t number_parameter(const std::string& key, const std::string& value, unsigned least, unsigned most) {
  const auto number = dog::read_number(value);
  if (!number || *number < least || *number > most)
    refuse(Code::INVALID_ARGUMENT, "the parameter {} is '{}'; give a number from {} to {}", key, value, least, most);
  return static_cast<std::uint32_t>(*number);
}

Redundancy redundancy_parameter(const std::string& key, const std::string& value) {
  if (key == "copies" && !value.contains(':'))
    return Redundancy::copies(number_parameter(key, value, 1, limits::max_copies));
  const auto policy = ec::parse_policy(value);
  if (!policy) refuse(Code::INVALID_ARGUMENT, "the parameter {}: {}", key, policy.error());
  return {policy->data, policy->parity};
}

std::uint8_t min_copies_parameter(const std::string& value) {
  const auto replicas = dog::read_min_copies(value);
  if (!replicas)
    refuse(Code::INVALID_ARGUMENT, "the parameter min-copies is '{}'; give a number from 0 to {}, or auto", value,
           limits::max_copies);
  return *replicas;
}

bool switch_parameter(const std::string& key, const std::string& value) {
  if (value == "on" || value == "true") return true;
  if (value != "off" && value != "false")
    refuse(Code::INVALID_ARGUMENT, "the parameter {} is '{}'; give on or off", key, value);
  return false;
}

}  // namespace

Parameters read_parameters(const ParameterMap& given) try {
  Parameters read;
  cluster::IoLimits& io = read.limits;
  const std::map<std::string, std::uint64_t*> rates{{"iops", &io.iops},
                                                    {"bandwidth", &io.bandwidth},
                                                    {"burst-iops", &io.burst_iops},
                                                    {"burst-bandwidth", &io.burst_bandwidth}};
  if (given.contains("copies") && given.contains("copy-policy"))
    refuse(Code::INVALID_ARGUMENT, "give either the parameter copies or copy-policy, not both");
  for (const auto& [key, value] : given) {
    if (key == "pool")
      read.pool = value;
    else if (key == "copies" || key == "copy-policy")
      read.redundancy = redundancy_parameter(key, value);
    else if (key == "min-copies")
      read.min_copies = min_copies_parameter(value);
    else if (key == "durable-writes")
      read.durable_writes = switch_parameter(key, value);
    else if (key == "burst-seconds")
      io.burst_s = number_parameter(key, value, 1, 3600);
    else if (rates.contains(key))
      *rates.at(key) = dog::limit_argument(key + ":", value, key.ends_with("bandwidth"));
    else if (!is_for_kubernetes(key))
      refuse(Code::INVALID_ARGUMENT,
             "the parameter '{}' is unknown; a StorageClass takes pool, copies, copy-policy, min-copies, iops, "
             "bandwidth, burst-iops, burst-bandwidth, burst-seconds, durable-writes and csi.storage.k8s.io/fstype",
             key);
  }
  if (io.burst_s == 0 && (io.burst_iops != 0 || io.burst_bandwidth != 0)) io.burst_s = dog::default_burst_s;
  if (const cluster::Objection no = objection(io)) refuse(Code::INVALID_ARGUMENT, "in the parameters, {}", no.text);
  return read;
} catch (const backup::CommandError& error) {
  throw Refusal(Code::INVALID_ARGUMENT, error.what());
}

std::string Parameters::text() const {
  const Redundancy chosen = redundancy.value_or(Redundancy{0, 0});
  return fmt::format("{} {}:{} {} {} {} {} {} {}{}", pool, chosen.data, chosen.parity, min_copies, limits.iops,
                     limits.bandwidth, limits.burst_iops, limits.burst_bandwidth, limits.burst_s,
                     durable_writes ? " durable" : "");
}

void expect_no_parameters(const ParameterMap& given, const char* kind_of_class) {
  for (const auto& [key, value] : given)
    if (!is_for_kubernetes(key))
      refuse(Code::INVALID_ARGUMENT, "the parameter '{}' is unknown; remove it from the {}", key, kind_of_class);
}

}  // namespace sd::csi
