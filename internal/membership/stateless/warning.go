package stateless

// ManualChangeWarning accompanies each manual change of a stateless cluster, in the API and on the dashboard.
const ManualChangeWarning = "this cluster is stateless, and forgets manual changes if all its nodes stop: " +
	"only the policy files are kept"
