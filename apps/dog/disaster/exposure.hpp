// What a declaration of loss would put at risk, to be shown before it is confirmed.
#pragma once

#include <string>
#include <vector>

#include "apps/dog/commands.hpp"

namespace sd::dog {

// One for each VDI or snapshot, by name.
std::vector<client::Exposure> exposure_of(const Options& options, Client& client, const client::ClusterReport& cluster,
                                          const client::DeclareLoss& loss);
std::string exposure_text(const std::vector<client::Exposure>& exposure);
json exposure_json(const std::vector<client::Exposure>& exposure);

}  // namespace sd::dog
