// dog upgrade migrate: copies one VDI of release 1739b1e into the cluster.
#pragma once
#include <cstdint>
#include <string>

#include "apps/dog/commands.hpp"
#include "apps/legacy/volume.hpp"

namespace sd::dog::migrate {

enum class Result : std::uint8_t { ready, migrated, already_migrated, failed };

struct Job {
  const legacy::Vdi* vdi = nullptr;
  std::string name;  // in the new cluster
  RedundancyWish redundancy;
  legacy::Survey survey;
  Result result = Result::ready;
  std::string pool = {};
};

// A migrated VDI has this attribute, by which a repeated run recognises it.
inline constexpr const char* origin_attribute = "migrated-from";
// Its value. It changes if the old VDI is written again.
std::string origin_of(const legacy::Cluster& old, const Job& job, bool with_losses);

// The VDI is written under a hidden name that starts with this.
std::string temporary_prefix(const legacy::Cluster& old, const Job& job);

// Reads all data of the VDI, to find damaged blocks.
void read_only(const legacy::Cluster& old, Job& job);

// Writes the VDI, compares it with the old data, and only then gives it its name. Returns false, and leaves nothing
// behind, if data are damaged and `skip_lost` is not set.
bool copy(const Options& options, Client& client, const legacy::Cluster& old, Job& job, bool skip_lost);

}  // namespace sd::dog::migrate
