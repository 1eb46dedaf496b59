// Recognises a data directory of release 1739b1e. This release cannot open one, and must leave it untouched for
// `dog upgrade migrate`.
#pragma once
#include <expected>
#include <string>

namespace sd::runtime {

// Fails with a message for the user if the identity file or the journal has that release's format. Only reads.
// `journal_directory` empty: `journal/` inside `directory`.
std::expected<void, std::string> check_not_old_release(const std::string& directory,
                                                       const std::string& journal_directory);

}  // namespace sd::runtime
