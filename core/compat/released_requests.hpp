// Positional requests of releases up to 0.2.0 that are now fields of other requests. Frozen.
#pragma once
#include "core/api/protocol.hpp"

namespace sd::client::released {

// Requests with higher numbers exist only in an envelope.
inline constexpr std::uint32_t last_number = 1510;

struct VdiCreateInPool {
  static constexpr std::uint32_t number = 1504;
  VdiCreate create;
  std::string pool;
  static void fields(auto& s, auto&& f) { f(s.create.name, s.pool, s.create.size, s.create.copies, s.create.policy); }
  VdiCreate current() const { return {create.name, create.size, create.copies, create.policy, pool}; }
};
struct VdiCloneToPool {
  static constexpr std::uint32_t number = 1505;
  VdiClone clone;
  std::string pool;
  static void fields(auto& s, auto&& f) { f(s.clone, s.pool); }
  VdiClone current() const { return {clone.source, clone.name, pool}; }
};
struct VdiMoveToPool {
  static constexpr std::uint32_t number = 1506;
  VdiAlterCopy alter;
  std::string pool;
  static void fields(auto& s, auto&& f) { f(s.alter.name, s.pool, s.alter.copies, s.alter.policy); }
  VdiAlterCopy current() const { return {alter.name, alter.copies, alter.policy, pool}; }
};
struct VdiForceRollback : VdiRollback {
  static constexpr std::uint32_t number = 1153;
  VdiRollback current() const { return {name, tag, true}; }
};
struct VdiForceShrink : VdiShrink {
  static constexpr std::uint32_t number = 1154;
  VdiShrink current() const { return {name, size, true}; }
};
struct VdiRemove {
  static constexpr std::uint32_t number = 1302;
  VdiDelete remove;
  std::uint32_t keep_s = 0;
  static void fields(auto& s, auto&& f) { f(s.remove, s.keep_s, s.remove.dry_run); }
  VdiDelete current() const { return {remove.name, remove.force, keep_s, remove.dry_run}; }
};
struct PlugDrive {
  static constexpr std::uint32_t number = 1102;
  std::string path;
  DriveSetup setup;
  static void fields(auto& s, auto&& f) { f(s.path, s.setup); }
  NodeDiskChange current() const { return {path, DiskChange::plug, setup}; }
};

template <std::uint32_t Number, typename Value, std::optional<Value> cluster::VdiProperties::* Property>
struct OneProperty {
  static constexpr std::uint32_t number = Number;
  std::string name;
  Value value = {};
  static void fields(auto& s, auto&& f) { f(s.name, s.value); }
  VdiSet current() const {
    VdiSet set{name};
    set.to.*Property = value;
    return set;
  }
};
using VdiPin = OneProperty<1210, NodeId, &cluster::VdiProperties::pin>;
using VdiProtect = OneProperty<1301, bool, &cluster::VdiProperties::is_protected>;
using VdiCharge = OneProperty<1507, cluster::Charge, &cluster::VdiProperties::charge>;
using VdiLimit = OneProperty<1510, cluster::IoLimits, &cluster::VdiProperties::limits>;

using Request = OneOf<VdiCreateInPool, VdiCloneToPool, VdiMoveToPool, VdiForceRollback, VdiForceShrink, VdiRemove,
                      PlugDrive, VdiPin, VdiProtect, VdiCharge, VdiLimit>;

// Nothing if the request needs none of these.
std::optional<Request> form_of(const SdRequest& request);

}  // namespace sd::client::released
