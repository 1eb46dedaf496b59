#include <array>

#include "runtime/services/objects/store.hpp"

namespace sd::http::store {

namespace {

constexpr std::array schema_statements = {
    "CREATE TABLE IF NOT EXISTS state (name TEXT PRIMARY KEY, value) WITHOUT ROWID",
    "CREATE TABLE IF NOT EXISTS users (id TEXT PRIMARY KEY, name TEXT, email TEXT, account TEXT, owner INTEGER,"
    " max_buckets INTEGER, max_bytes INTEGER) WITHOUT ROWID",
    "CREATE INDEX IF NOT EXISTS users_by_email ON users (email)",
    "CREATE INDEX IF NOT EXISTS limited_users ON users (account) WHERE max_bytes > 0",
    "CREATE TABLE IF NOT EXISTS keys (access TEXT PRIMARY KEY, secret TEXT, user TEXT) WITHOUT ROWID",
    "CREATE INDEX IF NOT EXISTS keys_by_user ON keys (user)",
    "CREATE TABLE IF NOT EXISTS accounts (id TEXT PRIMARY KEY, headers TEXT) WITHOUT ROWID",
    "CREATE TABLE IF NOT EXISTS buckets (id INTEGER PRIMARY KEY AUTOINCREMENT, name TEXT UNIQUE, owner TEXT,"
    " created INTEGER, versioning INTEGER, objects INTEGER, bytes INTEGER, max_objects INTEGER, max_bytes INTEGER,"
    " acl TEXT, headers TEXT)",
    "CREATE INDEX IF NOT EXISTS buckets_by_owner ON buckets (owner, name)",
    "CREATE TABLE IF NOT EXISTS settings (bucket INTEGER, name TEXT, value TEXT, PRIMARY KEY (bucket, name))"
    " WITHOUT ROWID",
    // flags: 1 null version, 2 delete marker; above them the object lock (flags_of in store_objects.cpp)
    "CREATE TABLE IF NOT EXISTS objects (bucket INTEGER, key TEXT, version INTEGER, flags INTEGER, size INTEGER,"
    " modified INTEGER, etag TEXT, owner TEXT, content INTEGER, parts INTEGER, headers TEXT, acl TEXT, tags TEXT,"
    " expires INTEGER, PRIMARY KEY (bucket, key, version DESC)) WITHOUT ROWID",
    "CREATE INDEX IF NOT EXISTS objects_by_expiry ON objects (expires) WHERE expires > 0",
    "CREATE TABLE IF NOT EXISTS contents (id INTEGER PRIMARY KEY AUTOINCREMENT, users INTEGER, bytes BLOB)",
    "CREATE TABLE IF NOT EXISTS pieces (content INTEGER, number INTEGER, slot INTEGER, size INTEGER,"
    " PRIMARY KEY (content, number)) WITHOUT ROWID",
    // Data disks of buckets that have another redundancy than the cluster's.
    "CREATE TABLE IF NOT EXISTS disks (number INTEGER PRIMARY KEY, name TEXT UNIQUE)",
    "CREATE TABLE IF NOT EXISTS uploads (id INTEGER PRIMARY KEY, bucket INTEGER, key TEXT, owner TEXT, initiator TEXT,"
    " started INTEGER, headers TEXT, acl TEXT, tags TEXT)",
    "CREATE INDEX IF NOT EXISTS uploads_by_key ON uploads (bucket, key, id)",
    "CREATE TABLE IF NOT EXISTS parts (upload INTEGER, number INTEGER, content INTEGER, size INTEGER, etag TEXT,"
    " checksum TEXT, modified INTEGER, PRIMARY KEY (upload, number)) WITHOUT ROWID",
    // These stay empty below format level 4.
    "CREATE TABLE IF NOT EXISTS checksums (content INTEGER, number INTEGER, crcs BLOB, PRIMARY KEY (content, number))"
    " WITHOUT ROWID",
    "CREATE TABLE IF NOT EXISTS placements (name TEXT PRIMARY KEY, catalog INTEGER, owner TEXT) WITHOUT ROWID",
    "CREATE INDEX IF NOT EXISTS placements_by_owner ON placements (owner, catalog)",
};

User read_user(const catalog::Query& row) {
  User user;
  user.id = row.text(0);
  user.name = row.text(1);
  user.email = row.text(2);
  user.account = row.text(3);
  user.owner = row.integer(4) != 0;
  user.max_buckets = static_cast<std::uint64_t>(row.integer(5));
  user.max_bytes = static_cast<std::uint64_t>(row.integer(6));
  return user;
}

}  // namespace

void schema(Database& db) {
  for (const char* statement : schema_statements) db.run(statement);
}

bool add_user(Database& db, const User& user, const Key& key) {
  if (find_user(db, user.id)) return false;
  db.run("INSERT INTO users VALUES (?, ?, ?, ?, ?, ?, ?)", user.id, user.name, user.email, user.account, user.owner,
         user.max_buckets, user.max_bytes);
  return add_key(db, user.id, key);
}

bool remove_user(Database& db, const std::string& id) {
  const auto user = find_user(db, id);
  if (!user || (user->owner && usage_of(db, user->account).buckets > 0)) return false;
  db.run("DELETE FROM keys WHERE user = ?", id);
  return db.run("DELETE FROM users WHERE id = ?", id) > 0;
}

std::optional<User> find_user(Database& db, std::string_view id) {
  auto row = db.query("SELECT id, name, email, account, owner, max_buckets, max_bytes FROM users WHERE id = ?", id);
  return row.next() ? std::optional(read_user(row)) : std::nullopt;
}

std::optional<User> find_user_by_email(Database& db, std::string_view email) {
  if (email.empty()) return std::nullopt;
  auto row =
      db.query("SELECT id, name, email, account, owner, max_buckets, max_bytes FROM users WHERE email = ?", email);
  return row.next() ? std::optional(read_user(row)) : std::nullopt;
}

std::vector<Credentials> list_users(Database& db) {
  std::vector<Credentials> list;
  for (auto row = db.query("SELECT id, name, email, account, owner, max_buckets, max_bytes FROM users ORDER BY id");
       row.next();) {
    Credentials one{read_user(row), {}};
    for (auto key = db.query("SELECT access, secret FROM keys WHERE user = ? ORDER BY access", one.user.id);
         key.next();)
      one.keys.push_back({std::string(key.text(0)), std::string(key.text(1))});
    list.push_back(std::move(one));
  }
  return list;
}

void set_limits(Database& db, const std::string& id, std::uint64_t max_buckets, std::uint64_t max_bytes) {
  db.run("UPDATE users SET max_buckets = ?, max_bytes = ? WHERE id = ?", max_buckets, max_bytes, id);
}

std::uint64_t byte_limit(Database& db, std::string_view account) {
  auto row = db.query("SELECT min(max_bytes) FROM users WHERE account = ? AND max_bytes > 0", account);
  return row.next() ? static_cast<std::uint64_t>(row.integer(0)) : 0;
}

bool add_key(Database& db, const std::string& user, const Key& key) {
  if (find_key(db, key.access)) return false;
  db.run("INSERT INTO keys VALUES (?, ?, ?)", key.access, key.secret, user);
  return true;
}

bool remove_key(Database& db, std::string_view access) {
  return db.run("DELETE FROM keys WHERE access = ?", access) > 0;
}

std::optional<Identity> find_key(Database& db, std::string_view access) {
  std::string secret, user;
  {
    auto row = db.query("SELECT secret, user FROM keys WHERE access = ?", access);
    if (!row.next()) return std::nullopt;
    secret = row.text(0);
    user = row.text(1);
  }
  auto found = find_user(db, user);
  if (!found) return std::nullopt;
  return Identity{std::move(*found), std::move(secret)};
}

std::vector<std::string> secrets_of(Database& db, std::string_view user) {
  std::vector<std::string> secrets;
  for (auto row = db.query("SELECT secret FROM keys WHERE user = ?", user); row.next();)
    secrets.emplace_back(row.text(0));
  return secrets;
}

Headers account_headers(Database& db, std::string_view account) {
  auto row = db.query("SELECT headers FROM accounts WHERE id = ?", account);
  return row.next() ? headers_of_text(row.text(0)) : Headers();
}

void set_account_headers(Database& db, std::string_view account, const Headers& headers) {
  db.run("INSERT OR REPLACE INTO accounts VALUES (?, ?)", account, to_text(headers));
}

std::string constant(Database& db, const std::string& name, const std::string& value) {
  db.run("INSERT OR IGNORE INTO state VALUES (?, ?)", name, value);
  auto row = db.query("SELECT value FROM state WHERE name = ?", name);
  return row.next() ? std::string(row.text(0)) : std::string();
}

}  // namespace sd::http::store
