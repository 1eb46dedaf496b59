// The keys of an encrypted data directory.
//
// What the directory holds is encrypted with a data key of its own, drawn when it was new. The file `key` in it holds
// that data key, wrapped (RFC 3394) with another one, the disk key, whose file is kept elsewhere. So the disk key can
// be changed without writing the data anew, and several directories may have the same.
//
// A disk key's file holds 64 hexadecimal digits. Every error is a sentence for the user.
#pragma once
#include <expected>
#include <memory>
#include <string>
#include <string_view>

#include "runtime/secure/data_cipher.hpp"

namespace sd::secure {

// A new disk key, in a new file.
std::expected<void, std::string> make_disk_key(const std::string& path);

std::expected<std::shared_ptr<const DataKey>, std::string> draw_data_key();
// The text of the file `key`. A device has it in its label.
std::expected<std::string, std::string> wrap_data_key(const DataKey& key, const std::string& disk_key);
// `drive` and `source`, where the text came from, are for the error.
std::expected<std::shared_ptr<const DataKey>, std::string> unwrap_data_key(std::string_view text,
                                                                           const std::string& disk_key,
                                                                           const std::string& drive,
                                                                           const std::string& source);

// There is a data key in the directory, or what should be one.
bool has_data_key(const std::string& directory);

// Draws a data key, and keeps it there. Durable once the directory is synced.
std::expected<std::shared_ptr<const DataKey>, std::string> make_data_key(const std::string& directory,
                                                                         const std::string& disk_key);

std::expected<std::shared_ptr<const DataKey>, std::string> read_data_key(const std::string& directory,
                                                                         const std::string& disk_key);

// From now on the directory opens with `new_key` only, also after a loss of power. If this fails, with `old_key` only.
std::expected<void, std::string> change_disk_key(const std::string& directory, const std::string& old_key,
                                                 const std::string& new_key);

}  // namespace sd::secure
