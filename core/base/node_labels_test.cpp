#include "core/base/node_labels.hpp"

#include <gtest/gtest.h>

namespace sd::node_labels_test {

TEST(NodeLabels, ALocationHasOneCanonicalForm) {
  for (const char* text : {"rack=r1,host=h3", "rack=r1, host=h3", " Rack = R1  host=H3,", "rack=r1\thost=h3"})
    EXPECT_EQ(parse_location(text).value_or("refused"), "rack=r1,host=h3") << text;
  EXPECT_EQ(location_value("rack=r1,host=h3", "host"), "h3");
  EXPECT_EQ(location_value("rack=r1,host=h3", "ack"), "");
}

TEST(NodeLabels, MalformedLocationsAreRefused) {
  for (const char* text : {"", ",", "r1", "rack=", "=r1", "rack=r1,RACK=r2", "rack=a=b", "rack=r 1", "rack= host=h",
                           "rack=r1;host=h3", "zone=3", "node=a", "rack=<b>"})
    EXPECT_FALSE(parse_location(text)) << text;
  std::string many;
  for (int i = 0; i < 100; ++i) many += "key" + std::to_string(i) + "=v,";
  EXPECT_FALSE(parse_location(many));
}

TEST(NodeLabels, ANameCannotBeTakenForAnAddress) {
  for (const char* text : {"", "7000", "10.0.0.1", "a:7000", "-a", "a b"}) EXPECT_FALSE(parse_node_name(text)) << text;
  EXPECT_EQ(parse_node_name("Store-1.example.org").value_or(""), "Store-1.example.org");
  EXPECT_EQ(parse_class("SSD").value_or(""), "ssd");
  EXPECT_FALSE(parse_class("Any"));
}

TEST(NodeLabels, EveryHostGivesAValidName) {
  EXPECT_EQ(name_from_host("store1"), "store1");
  for (const std::string& host :
       {std::string(), std::string("(none)"), std::string("1.2.3.4"), std::string(300, '7')}) {
    const std::string name = name_from_host(host);
    EXPECT_TRUE(parse_node_name(name) && name.size() <= max_label) << name;
  }
}

}  // namespace sd::node_labels_test
