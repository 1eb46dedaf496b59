#include "core/base/shell_command.hpp"

#include <gtest/gtest.h>

namespace sd::shell_command_test {

TEST(ShellCommand, QuotesOnlyWhatAShellWouldChange) {
  EXPECT_EQ(shell_word("/a/vm-1@b"), "/a/vm-1@b");
  EXPECT_EQ(shell_word(""), "''");
  EXPECT_EQ(shell_word("wëb #2"), "'wëb #2'");
  EXPECT_EQ(shell_word("it's"), R"('it'\''s')");
  EXPECT_EQ(shell_word("a\nb"), R"('a'$'\x0a''b')");
}

TEST(ShellCommand, AnOperandIsNeverTakenForAnOption) {
  EXPECT_EQ(shell_command("dog vdi rollback", {"a"}, {"-s", "b c"}), "dog vdi rollback a -s 'b c'");
  EXPECT_EQ(shell_command("dog vdi rollback", {"-a"}, {"-s", "b"}), "dog vdi rollback -s b -- -a");
}

}  // namespace sd::shell_command_test
