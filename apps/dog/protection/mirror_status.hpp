// Shows mirrors, and waits for their transfers.
#pragma once
#include <functional>
#include <string>

#include "apps/dog/commands.hpp"

namespace sd::dog {

client::MirrorEntry read_mirror(Client& client, const std::string& name);
// A cluster learns that a split brain has begun or ended only at its next contact. This waits about that long for the
// expected state, and returns the latest.
client::MirrorEntry read_mirror_expecting(const Options& options, Client& client, const std::string& name, bool split);
json mirror_json(const client::MirrorEntry& mirror);
void list_mirrors(const Options& options, Client& client);
void show_mirror(const Options& options, Client& client, const std::string& name);

// Polls the sending side until `done`. Throws if transfers have stopped, or have been failing for --timeout; `advice`
// then ends the message.
client::MirrorEntry await_mirror(const Options& options, Client& client, const std::string& name, const char* advice,
                                 const std::function<bool(const client::MirrorEntry&)>& done);

}  // namespace sd::dog
