image: {repository: registry.example.com/weir, tag: "1.0"}
