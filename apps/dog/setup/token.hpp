// The text of a token for `dog cluster join`, and its exchange for a key: docs/design/security.md.
#pragma once

#include <string>
#include <vector>

#include "apps/dog/commands.hpp"
#include "runtime/secure/key_file.hpp"

namespace sd::dog {

struct Token {
  std::uint64_t cluster = 0;
  secure::SharedKey key;  // of Role::token
  std::vector<std::string> seeds;
};

std::string token_text(const Token& token);
// White space is ignored, because mail and terminals break lines. The error never quotes the text.
Token parse_token(std::string_view text);
// Throws unless the token's own cluster accepts it. With `dry_run` the reply has no key.
client::Admission redeem(const Options& options, const Token& token, bool dry_run);
// See client::ConnectBack.
void ask_to_connect(const Options& options, const Token& token, const Endpoint& address);

std::string_view role_name(client::JoinRole role);

}  // namespace sd::dog
