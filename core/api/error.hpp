// The error codes of the client port.
#pragma once
#include <cstdint>
#include <string_view>
#include "core/base/status.hpp"

namespace sd::client {

enum class SdError : std::uint32_t {
  unknown,
  no_obj,
  eio,
  vdi_exist,
  invalid_parms,
  system_error,
  vdi_locked,
  no_vdi,
  no_base_vdi,
  vdi_read,
  vdi_write,
  base_vdi_read,
  base_vdi_write,
  no_tag,
  startup,
  vdi_not_locked,
  shutdown,
  no_mem,
  full_vdi,
  ver_mismatch,
  no_space,
  wait_for_format,
  wait_for_join,
  join_failed,
  halt,
  read_only,
  incomplete,
  collecting_cinfo,
  inode_invalidated,
  old_node_ver,
  new_node_ver,
  not_formatted,
  invalid_ctime,
  invalid_epoch,
  network_error,
  no_cache,
  buffer_small,
  force_recover,
  no_store,
  no_support,
  node_in_recovery,
  killed,
  oid_exist,
  again,
  stale_obj,
  cluster_error,
  vdi_not_empty,
  not_found,
  count_
};
std::string_view to_string(SdError error);  // a lowercase phrase
SdError to_error(Status status);            // status is not ok

}  // namespace sd::client
